package io.changewell.client;

import java.util.Locale;

/**
 * The result of the probes so far. See docs/internals/readiness.md.
 *
 * @param reason the last failure; null while the program is ready, and before the first result
 * @param failures the number of failures in a row while the program is ready
 */
record Readiness(State state, String reason, int failures) {
    static final Readiness STARTING = new Readiness(State.STARTING, null, 0);
    static final Readiness READY = new Readiness(State.READY, null, 0);
    private static final int FAILURES_MAX = 3;

    enum State { STARTING, READY, UNREADY }

    Readiness afterFailure(String why, boolean isAfterChange) {
        if (state != State.READY) return new Readiness(state, why, 0);
        if (isAfterChange) return new Readiness(State.STARTING, why, 0);
        if (failures + 1 >= FAILURES_MAX) return new Readiness(State.UNREADY, why, 0);
        return new Readiness(State.READY, null, failures + 1);
    }

    Readiness afterTimeout() {
        if (state != State.STARTING) return this;
        return new Readiness(State.UNREADY, reason != null ? reason : "No result within the timeout", 0);
    }

    String json() {
        String reasonMember = reason == null ? "" : ConsumerState.reasonMember(reason);
        return "{\"state\":" + Json.quote(state.name().toLowerCase(Locale.ROOT)) + reasonMember + "}";
    }
}
