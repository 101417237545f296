package io.changewell.client;

import java.time.Duration;

/** Settings of a lock. Start with {@link #DEFAULT}. */
public final class LockOptions {
    /** A lease of 15 seconds, and the host name and process id as the value. */
    public static final LockOptions DEFAULT = new LockOptions(Duration.ofSeconds(15), null);

    final Duration ttl;
    /** Null for the default. */
    final String value;

    private LockOptions(Duration ttl, String value) {
        this.ttl = ttl;
        this.value = value;
    }

    /**
     * Sets the time of the lease. After a crash of the holder, the next contender waits up to this time.
     *
     * @param time up to one day; rounded up to whole seconds
     * @return new options
     * @throws IllegalArgumentException if the time is not positive
     */
    public LockOptions ttl(Duration time) {
        return new LockOptions(Duration.ofSeconds(Expiry.secondsOf(time)), value);
    }

    /**
     * Sets the value of the key, which tells readers who holds the lock.
     *
     * @param json the value as JSON text
     * @return new options
     * @throws IllegalArgumentException if the text is not valid JSON
     */
    public LockOptions value(String json) {
        Json.check(json);
        return new LockOptions(ttl, json);
    }
}
