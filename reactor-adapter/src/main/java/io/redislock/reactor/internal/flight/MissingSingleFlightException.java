package io.redislock.reactor.internal.flight;

/** A decorator has not overridden {@code singleFlight}. This is a mistake in the code, which no fallback may hide. */
@SuppressWarnings("serial")
public final class MissingSingleFlightException extends UnsupportedOperationException {

    public MissingSingleFlightException(Class<?> decorator) {
        super(decorator.getName() + " must override singleFlight(key, options, lookup, compute). Call that method of "
                + "its delegate, with the same changes to the key and options as in acquireOrFail");
    }
}
