package io.redislock.benchmarks.suites;

/** A bean with ten methods and no lock. */
final class Plain {

    public void create() { }

    public void read() { }

    public void update() { }

    public void delete() { }

    public void list() { }

    public void count() { }

    public void approve() { }

    public void reject() { }

    public void archive() { }

    public void restore() { }
}
