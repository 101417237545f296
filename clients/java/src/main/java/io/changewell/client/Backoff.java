package io.changewell.client;

import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.ThreadLocalRandom;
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
    /** A replica tries a configured URL this long after it has lost its stream. After 8 seconds, it is silent. */
    private static final long LAST_CHANCE_MS = 6_000;
    /** Maximum random delay of that attempt. A running attempt at a learnt address can add the same time. */
    private static final long SLACK_MS = 500;

    private final Http http;
    private final LongUnaryOperator random;
    private int failures;
    /** The number of pauses that ended early since the last working connection. */
    private int earlyAttempts;
    /** As in {@link #nowMs()}. Null before the first outage, and after the last chance. */
    private Long lastChanceAt;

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

    /** Call this method when a working connection has failed. */
    void startOutage() {
        lastChanceAt = nowMs() + LAST_CHANCE_MS + ThreadLocalRandom.current().nextLong(SLACK_MS);
    }

    /** Throws ChangewellException if a learnt address is too slow for the last chance. A firewall can drop packets. */
    void checkInTime(Node node) throws InterruptedException {
        if (lastChanceAt != null) http.checkCluster(node, Duration.ofMillis(msToLastChance() + SLACK_MS));
    }

    /** Waits until the next attempt. A successful write, another successful request or a new token ends the pause. */
    void pause(ChangewellException problem) throws InterruptedException {
        boolean isRejection = problem.isRejection();
        long maxMs = isRejection ? REJECTED_PAUSE_MS_MAX : PAUSE_MS_MAX;
        // A success before the connection failed does not show that a node is available now.
        if (failures == 0) http.nodes.successes.clear();
        Thread.sleep(problem.retryAfterMs());
        String token = isRejection ? http.tokenOrNull() : null;
        long intervalMs = http.tokenIntervalMs();
        long pauseMs = randomMs(failures, maxMs);
        boolean isLastChance = pauseMs >= msToLastChance();
        if (!isLastChance) failures++;
        for (long left = Math.min(pauseMs, msToLastChance()); left > 0; left -= intervalMs) {
            if (http.nodes.successes.poll(Math.min(left, intervalMs), TimeUnit.MILLISECONDS) != null) {
                // If writes succeed but the feed fails, constant writes must not cause constant attempts.
                Thread.sleep(randomMs(earlyAttempts++, maxMs));
                return;
            }
            if (isRejection && !Objects.equals(token, http.tokenOrNull())) return;
        }
        if (!isLastChance) return;
        lastChanceAt = null;
        http.nodes.useConfigured();
    }

    private long msToLastChance() {
        return lastChanceAt == null ? Long.MAX_VALUE : Math.max(0, lastChanceAt - nowMs());
    }

    private static long nowMs() {
        return TimeUnit.NANOSECONDS.toMillis(System.nanoTime());
    }

    private long randomMs(int attempts, long maxMs) {
        return random.applyAsLong(Math.min(maxMs, PAUSE_MS_MIN << Math.min(attempts, 10)));
    }
}
