package unchanged;

import java.io.File;
import java.nio.file.Path;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The applications, which differ in their jars. A bare one shows the types of which the starter has the only bean, and
 * a full one has the most conditions and filters.
 */
enum Application {

    BARE_WEBFLUX(Jars.MVC + "|" + Jars.JPA + "|" + Jars.R2DBC + "|" + Jars.EXTRAS, Jars.LETTUCE),
    BARE_MVC(Jars.WEBFLUX + "|" + Jars.JPA + "|" + Jars.R2DBC + "|" + Jars.EXTRAS, Jars.LETTUCE + "|" + Jars.REACTOR),
    FULL_WEBFLUX(Jars.MVC + "|" + Jars.JPA, Jars.NONE),
    FULL_MVC(Jars.WEBFLUX + "|" + Jars.R2DBC, Jars.NONE);

    /** Patterns for parts of the jars' names. */
    private static final class Jars {
        static final String WEBFLUX = "webflux|reactor-netty";
        static final String MVC = "webmvc|tomcat|servlet";
        static final String JPA = "jpa|hibernate|jdbc|HikariCP|spring-orm|spring-aspects|aspectj|jakarta.persistence";
        static final String R2DBC = "r2dbc|relational";
        static final String EXTRAS = "security|session|data-|spring-tx|transaction|persistence|sql|h2-|cache|actuator"
                + "|health|micrometer-(core|jakarta|metrics)|boot-micrometer";
        static final String LETTUCE = "lettuce";
        static final String REACTOR = "reactor-core|reactive-streams|netty";
        static final String NONE = "^$";
    }

    private final Pattern unused;
    private final Pattern broughtByStarter;

    Application(String unused, String dependenciesOfStarterOnly) {
        this.unused = Pattern.compile(unused);
        this.broughtByStarter = Pattern.compile("reactive-redis-lock|" + dependenciesOfStarterOnly);
    }

    String classPath(boolean withStarter) {
        return Stream.of(System.getProperty("java.class.path").split(File.pathSeparator)).filter(entry -> {
            String name = Path.of(entry).getFileName().toString();
            return !unused.matcher(name).find() && (withStarter || !broughtByStarter.matcher(name).find());
        }).collect(Collectors.joining(File.pathSeparator));
    }
}
