package io.redislock.service;

import java.util.List;
import java.util.Locale;
import java.util.stream.Stream;

/** What varies between the runs. Unless a run says otherwise, it has Spring Boot 4 and JDK 17. */
enum Run {

    STANDALONE(Server.STANDALONE),
    SENTINEL(Server.SENTINEL, Extra.CONNECTS_ON_THE_LOOP),
    CLUSTER(Server.CLUSTER),
    NO_TRACKING(Server.NO_TRACKING),
    BLOCKING_TEMPLATE(Server.STANDALONE, Extra.BLOCKING_TEMPLATE, Extra.CONNECTS_ON_THE_LOOP),
    BLOCKHOUND(Server.STANDALONE, Extra.BLOCKHOUND),
    REACTOR_TOOLS(Server.STANDALONE, Extra.REACTOR_TOOLS),
    REFRESH(Server.STANDALONE, Extra.REFRESH),
    VIRTUAL_THREADS(Server.STANDALONE, Extra.VIRTUAL_THREADS),
    BOOT_3(Server.STANDALONE, Extra.BOOT_3, Extra.EVICTION),
    /** Has its own steps, in {@link MaintenanceTest}. */
    MAINTENANCE(Server.SENTINEL),
    /** These two have their own steps, in {@link DeploymentTest}. */
    DEPLOYMENT(Server.STANDALONE, Extra.SLOW_WORK),
    DEPLOYMENT_BOOT_3(Server.STANDALONE, Extra.SLOW_WORK, Extra.BOOT_3);

    /** What a team adds to the recipes. */
    enum Extra {

        BLOCKING_TEMPLATE(null, "-Dshop.blocking-template=true"),
        BLOCKHOUND("blockhound-", "-Dshop.blockhound=true", "-XX:+AllowRedefinitionToAddDeleteMethods"),
        BOOT_3(null),
        /** A job is the first to use the template, which blocks the event loop of the locks to connect. */
        CONNECTS_ON_THE_LOOP(null, "-Dshop.job-uses-redis=true"),
        EVICTION(null, "-Dshop.eviction=true"),
        REACTOR_TOOLS("reactor-tools-"),
        REFRESH("spring-cloud-", "-Dshop.refresh=true"),
        /** Payments and cron jobs last until the locks drain. */
        SLOW_WORK(null, "-Dshop.slow-work=true"),
        VIRTUAL_THREADS(null, "-Dspring.threads.virtual.enabled=true");

        /** How the names of the jars begin that the other runs lack. Null if there are none. */
        final String jars;
        final List<String> options;

        Extra(String jars, String... options) {
            this.jars = jars;
            this.options = List.of(options);
        }
    }

    final Server server;
    final List<Extra> extras;

    Run(Server server, Extra... extras) {
        this.server = server;
        this.extras = List.of(extras);
    }

    /** Those that the command line names, or else all. */
    static List<Run> chosen() {
        String names = System.getProperty("service.runs", "").strip().toUpperCase(Locale.ROOT);
        return names.isEmpty() ? List.of(values()) : Stream.of(names.split(" +")).map(Run::valueOf).toList();
    }

    boolean has(Extra extra) {
        return extras.contains(extra);
    }
}
