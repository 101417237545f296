package io.changewell.client;

import java.time.Duration;
import java.time.Instant;
import java.util.Map;

/**
 * Tells when a key ends: after a time to live, or with a lease. For a write, use {@link #after} or {@link #with}.
 *
 * @param ttl the time from the write until the server deletes the key; null with a lease
 * @param expiresAt the earliest time at which the server deletes a stored key with a time to live; otherwise null.
 *     A write ignores it.
 * @param lease the id of the lease that the key belongs to; null with a time to live
 */
public record Expiry(Duration ttl, Instant expiresAt, String lease) {
    /**
     * Creates an expiry.
     *
     * @param ttl the time to live, which is rounded up to whole seconds, or null
     * @param expiresAt the end of the time to live, or null
     * @param lease the id of a lease, or null
     * @throws IllegalArgumentException unless there is either a positive time to live or a lease
     */
    public Expiry {
        if ((ttl == null) == (lease == null)) {
            throw new IllegalArgumentException("An expiry needs either a time to live or a lease.");
        }
        if (ttl != null) ttl = Duration.ofSeconds(secondsOf(ttl));
    }

    /**
     * Lets a key end after a time.
     *
     * @param ttl the time from the write until the server deletes the key, up to 365 days; rounded up to whole seconds
     * @return the expiry for a put or patch
     * @throws IllegalArgumentException if the time is not positive
     */
    public static Expiry after(Duration ttl) {
        return new Expiry(ttl, null, null);
    }

    /**
     * Lets a key end with a lease. The write fails with {@code LEASE_NOT_FOUND} if the lease has ended.
     *
     * @param lease the result of {@link Lease#id()}
     * @return the expiry for a put or patch
     */
    public static Expiry with(String lease) {
        return new Expiry(null, null, lease);
    }

    /** Reads the members of a value or change from the server, or those of {@link #json()}. Null: a permanent key. */
    static Expiry of(Map<String, Object> members) {
        if (members.get("lease") instanceof String id) return with(id);
        Object time = members.get("expiresAt");
        if (time == null) return null;
        Instant end = time instanceof Long ms ? Instant.ofEpochMilli(ms) : Instant.parse((String) time);
        return new Expiry(Duration.ofSeconds((Long) members.get("ttlSeconds")), end, null);
    }

    /** Returns the text for the replica file. */
    String json() {
        return "{" + member() + (lease != null ? "" : ",\"expiresAt\":" + expiresAt.toEpochMilli()) + "}";
    }

    /** Returns the JSON member for a put. */
    String member() {
        return lease != null ? "\"lease\":" + Json.quote(lease) : "\"ttlSeconds\":" + ttl.getSeconds();
    }

    /** Returns the query parameter for a patch. */
    String parameter() {
        return lease != null ? "lease=" + Http.escape(lease) : "ttlSeconds=" + ttl.getSeconds();
    }

    /** Rounds up, so that nothing ends early. Throws IllegalArgumentException unless the time is positive. */
    static long secondsOf(Duration ttl) {
        if (ttl.isNegative() || ttl.isZero()) {
            throw new IllegalArgumentException("The time to live must be positive, but it is " + ttl + ".");
        }
        return ttl.getSeconds() + (ttl.getNano() > 0 ? 1 : 0);
    }
}
