package io.redislock.internal.lease;

/** The clocks of the JVM. */
enum SystemClock implements LeaseClock {

    INSTANCE;

    @Override
    public long nanoTime() {
        return System.nanoTime();
    }

    /** Can only end a lease early, see {@link Validity}. */
    @Override
    public long wallMillis() {
        return System.currentTimeMillis();
    }
}
