package io.changewell.client;

import java.time.Instant;

/**
 * A value with its metadata.
 *
 * @param <V> the type of the decoded value
 * @param value the decoded value
 * @param text the JSON text, exactly as the server stores it
 * @param revision the revision of the last write of this key
 * @param timestamp the time of this write
 * @param expiresAt the earliest time at which the server deletes the key, or null if it has no time to live
 * @param lease the id of the lease that the key belongs to, or null
 */
public record Versioned<V>(V value, String text, long revision, Instant timestamp, Instant expiresAt, String lease) {
    /**
     * Creates a permanent value.
     *
     * @param value the decoded value
     * @param text the JSON text
     * @param revision the revision of the last write of this key
     * @param timestamp the time of this write
     */
    public Versioned(V value, String text, long revision, Instant timestamp) {
        this(value, text, revision, timestamp, null, null);
    }

    @Override
    public String toString() {
        return "Versioned[value=" + value + ", text=" + text + ", revision=" + revision + ", timestamp=" + timestamp
            + Expiry.describe("expiresAt", expiresAt, lease);
    }
}
