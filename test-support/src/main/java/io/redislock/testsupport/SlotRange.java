package io.redislock.testsupport;

/** Consecutive hash slots of a Cluster, both ends included. */
public record SlotRange(int first, int last) {
}
