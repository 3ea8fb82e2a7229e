package io.redislock.benchmarks.clients;

import java.io.File;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** An earlier version of this library: a folder of jars, as {@code .ci/compatibility} builds it. */
public record Release(Path folder) {

    private static final int SHORT_COMMIT = 7;

    public List<Path> jars() {
        return List.of(folder.resolve("core.jar"), folder.resolve("reactor-adapter.jar"));
    }

    /** The jar of the Spring Boot starter, which only the suite of the annotation needs. */
    public Path starter() {
        return folder.resolve("spring-boot-starter.jar");
    }

    /** Its name in the results: that of the folder, abbreviated if it is a commit. */
    public String label() {
        String name = folder.toAbsolutePath().normalize().toFile().getName();
        return name.matches("\\p{XDigit}{40}") ? name.substring(0, SHORT_COMMIT) : name;
    }

    /** The class path for a JVM in which this version shadows the current one. */
    public String classPath() {
        return Stream.concat(jars().stream(), Stream.of(starter()))
                .map(jar -> jar + File.pathSeparator).collect(Collectors.joining())
                + System.getProperty("java.class.path");
    }
}
