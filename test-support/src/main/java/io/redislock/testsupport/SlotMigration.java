package io.redislock.testsupport;

import java.util.List;
import java.util.function.IntFunction;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/** Moves slots with their keys from one master to another. */
record SlotMigration(EmbeddedRedis source, EmbeddedRedis target) {

    private static final int BATCH = 128;

    static boolean canBeAtomic(EmbeddedRedis node) {
        return knows(node, "migration") || knows(node, "migrateslots");
    }

    private static boolean knows(EmbeddedRedis node, String subcommand) {
        return RedisCommand.answer(node, "COMMAND INFO cluster|" + subcommand).contains("cluster|");
    }

    /** The slots that a node has, as the witness sees it. */
    static List<SlotRange> slotsOf(EmbeddedRedis node, EmbeddedRedis witness) {
        return RedisCommand.answer(witness, "CLUSTER NODES").lines()
                .filter(line -> line.contains(":" + node.port() + "@"))
                .flatMap(line -> Stream.of(line.split(" ")).skip(8))
                .filter(field -> !field.startsWith("["))
                .map(field -> field.split("-"))
                .map(ends -> new SlotRange(Integer.parseInt(ends[0]), Integer.parseInt(ends[ends.length - 1])))
                .toList();
    }

    /** Starts an atomic migration. Redis takes the command at the target, Valkey at the source. */
    void startAtomic(SlotRange slots) {
        String range = slots.first() + " " + slots.last();
        if (knows(target, "migration")) {
            Await.until(target.describe() + " starts to import " + range,
                    () -> !RedisCommand.answer(target, "CLUSTER MIGRATION IMPORT " + range).startsWith("-"));
        } else if (knows(source, "migrateslots")) {
            RedisCommand.order(source, "CLUSTER MIGRATESLOTS SLOTSRANGE " + range + " NODE " + RedisCluster.id(target));
        } else {
            throw new IllegalStateException("Atomic migration needs Redis 8.4 or Valkey 9: set -Dredislock.server");
        }
    }

    /** The steps of {@code redis-cli --cluster reshard}, pipelined. */
    void keyByKey(SlotRange slots) {
        String from = RedisCluster.id(source);
        String to = RedisCluster.id(target);
        for (int first = slots.first(); first <= slots.last(); first += BATCH) {
            SlotRange batch = new SlotRange(first, Math.min(slots.last(), first + BATCH - 1));
            RedisCommand.order(target, each(batch, slot -> "CLUSTER SETSLOT " + slot + " IMPORTING " + from));
            RedisCommand.order(source, each(batch, slot -> "CLUSTER SETSLOT " + slot + " MIGRATING " + to));
            RedisCommand.order(source, each(batch, this::migrateKeys));
            String assign = each(batch, slot -> "CLUSTER SETSLOT " + slot + " NODE " + to);
            RedisCommand.order(target, assign);
            // May be refused: a master that has lost its last slot becomes a replica.
            RedisCommand.answer(source, assign);
        }
    }

    /** The command that makes the source move all keys of a slot. */
    String migrateKeys(int slot) {
        return "EVAL \"for _, key in ipairs(redis.call('CLUSTER', 'GETKEYSINSLOT', ARGV[1], 1000000)) do"
                + " redis.call('MIGRATE', ARGV[2], ARGV[3], key, 0, 5000) end return redis.status_reply('OK')"
                + "\" 0 " + slot + " " + target.host() + " " + target.port();
    }

    private static String each(SlotRange slots, IntFunction<String> command) {
        return IntStream.rangeClosed(slots.first(), slots.last()).mapToObj(command).collect(Collectors.joining("\r\n"));
    }
}
