package io.changewell.client;

import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import java.util.function.LongUnaryOperator;

/**
 * The pauses of a replica between its attempts to connect. Their limit is a quarter of the outage so far, so a replica
 * returns soon after a short outage, and rarely connects during a long one. They are random, so that clients do not
 * reconnect at the same instant.
 */
final class Backoff {
    private static final long PAUSE_MS_MIN = 1_000;
    private static final long PAUSE_MS_MAX = 30_000;
    /** Maximum pause if the credentials or the tenant are not valid. */
    private static final long REJECTED_PAUSE_MS_MAX = 300_000;
    private static final long LEARNT_CONNECT_MS_MIN = 2_000;

    private final Http http;
    private final LongUnaryOperator random;
    private final LongSupplier nanoTime;
    /** The number of pauses that ended early since the last working connection. */
    private int earlyAttempts;
    /** The time of the first pause since the last working connection, or null. */
    private Long failedAt;

    /** @param random returns a random number from 0 to its parameter (exclusive) */
    Backoff(Http http, LongUnaryOperator random, LongSupplier nanoTime) {
        this.http = http;
        this.random = random;
        this.nanoTime = nanoTime;
    }

    /** Starts again with short pauses, because the connection works. */
    void reset() {
        failedAt = null;
        earlyAttempts = 0;
    }

    /** Throws ChangewellException if a learnt address takes longer than a pause. A firewall can drop its packets. */
    void checkInTime(Node node) throws InterruptedException {
        http.checkCluster(node, Duration.ofMillis(Math.max(LEARNT_CONNECT_MS_MIN, limitMs(PAUSE_MS_MAX))));
    }

    /** Waits until the next attempt. A successful write, another successful request or a new token ends the pause. */
    void pause(ChangewellException problem) throws InterruptedException {
        boolean isRejection = problem.isRejection();
        long maxMs = isRejection ? REJECTED_PAUSE_MS_MAX : PAUSE_MS_MAX;
        // A success before the connection failed does not show that a node is available now.
        if (failedAt == null) {
            http.nodes.successes.clear();
            failedAt = nanoTime.getAsLong();
        }
        Thread.sleep(problem.retryAfterMs());
        String token = isRejection ? http.tokenOrNull() : null;
        long intervalMs = http.tokenIntervalMs();
        for (long left = random.applyAsLong(limitMs(maxMs)); left > 0; left -= intervalMs) {
            if (http.nodes.successes.poll(Math.min(left, intervalMs), TimeUnit.MILLISECONDS) != null) {
                // If writes succeed but the feed fails, constant writes must not cause constant attempts.
                Thread.sleep(randomMs(earlyAttempts++, maxMs));
                return;
            }
            if (isRejection && !Objects.equals(token, http.tokenOrNull())) return;
        }
    }

    private long limitMs(long maxMs) {
        long outageMs = failedAt == null ? 0 : TimeUnit.NANOSECONDS.toMillis(nanoTime.getAsLong() - failedAt);
        return Math.min(maxMs, Math.max(PAUSE_MS_MIN, outageMs / 4));
    }

    private long randomMs(int attempts, long maxMs) {
        return random.applyAsLong(Math.min(maxMs, PAUSE_MS_MIN << Math.min(attempts, 10)));
    }
}
