package io.changewell.client;

import java.time.Duration;
import java.time.Instant;
import java.util.Map;

/** Tells when a key ends: it has either a time to live, or a lease. */
record Expiry(Long ttlSeconds, Instant expiresAt, String lease) {
    static final Expiry NONE = new Expiry(null, null, null);

    /** Reads the members of a value or change from the server, or those of {@link #json()}. */
    static Expiry of(Map<String, Object> members) {
        if (members.get("lease") instanceof String id) return new Expiry(null, null, id);
        Object time = members.get("expiresAt");
        if (time == null) return NONE;
        Instant end = time instanceof Long ms ? Instant.ofEpochMilli(ms) : Instant.parse((String) time);
        return new Expiry((Long) members.get("ttlSeconds"), end, null);
    }

    /** Returns the text for the replica file. */
    String json() {
        return lease != null ? "{\"lease\":" + Json.quote(lease) + "}"
            : "{\"ttlSeconds\":" + ttlSeconds + ",\"expiresAt\":" + expiresAt.toEpochMilli() + "}";
    }

    /** Rounds up, so that nothing ends early. Throws IllegalArgumentException unless the time is positive. */
    static long secondsOf(Duration ttl) {
        if (ttl.isNegative() || ttl.isZero()) {
            throw new IllegalArgumentException("The time to live must be positive, but it is " + ttl + ".");
        }
        return ttl.getSeconds() + (ttl.getNano() > 0 ? 1 : 0);
    }

    /** Returns the end of the {@code toString} text of a record. It names only the components that are set. */
    static String describe(String timeName, Object time, String lease) {
        return (time == null ? "" : ", " + timeName + "=" + time) + (lease == null ? "" : ", lease=" + lease) + "]";
    }
}
