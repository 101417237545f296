package io.changewell.client;

import java.util.Objects;
import java.util.concurrent.TimeUnit;
import java.util.function.LongUnaryOperator;

/**
 * The pauses of a replica between its attempts to connect. Their limit doubles with each failure. They are random, so
 * that clients do not reconnect at the same instant.
 */
final class Backoff {
    private static final long PAUSE_MS_MIN = 1_000;
    private static final long PAUSE_MS_MAX = 30_000;
    /** Maximum pause if the credentials or the tenant are not valid. */
    private static final long REJECTED_PAUSE_MS_MAX = 300_000;
    /** One attempt follows within a second after this time. A consumer without a stream is silent after 8 seconds. */
    private static final long LAST_CHANCE_MS = 6_000;

    private final Http http;
    private final LongUnaryOperator random;
    private int failures;
    /** The time of the first of these failures, as in {@link System#nanoTime()}. */
    private long failedAt;
    /** The number of pauses that ended early since the last working connection. */
    private int earlyAttempts;

    /** @param random returns a random number from 0 to its parameter (exclusive) */
    Backoff(Http http, LongUnaryOperator random) {
        this.http = http;
        this.random = random;
    }

    /** Starts again with short pauses, because the connection works. */
    void reset() {
        failures = 0;
        earlyAttempts = 0;
    }

    /** Waits until the next attempt. A successful write, another successful request or a new token ends the pause. */
    void pause(ChangewellException problem) throws InterruptedException {
        boolean isRejection = problem.isRejection();
        long maxMs = isRejection ? REJECTED_PAUSE_MS_MAX : PAUSE_MS_MAX;
        // A success before the connection failed does not show that a node is available now.
        if (failures == 0) http.nodes.successes.clear();
        if (failures == 0) failedAt = System.nanoTime();
        Thread.sleep(problem.retryAfterMs());
        String token = isRejection ? http.tokenOrNull() : null;
        long intervalMs = http.tokenIntervalMs();
        for (long left = randomMs(failures++, maxMs); left > 0; left -= intervalMs) {
            if (http.nodes.successes.poll(Math.min(left, intervalMs), TimeUnit.MILLISECONDS) != null) {
                // If writes succeed but the feed fails, constant writes must not cause constant attempts.
                Thread.sleep(randomMs(earlyAttempts++, maxMs));
                return;
            }
            if (isRejection && !Objects.equals(token, http.tokenOrNull())) return;
        }
    }

    private long randomMs(int attempts, long maxMs) {
        long pauseMs = random.applyAsLong(Math.min(maxMs, PAUSE_MS_MIN << Math.min(attempts, 10)));
        long leftMs = LAST_CHANCE_MS - TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - failedAt);
        return leftMs > 0 ? Math.min(pauseMs, leftMs + pauseMs % 1000) : pauseMs;
    }
}
