package io.changewell.client;

import java.time.Duration;

/**
 * Conditions and limits of a write. Start with {@link #DEFAULT}:
 *
 * <pre>{@code client.put("acme", "settings", "colour", "\"red\"", WriteOptions.DEFAULT.ifRevision(12));}</pre>
 *
 * @param ifRevision writes only if the key is at this revision; 0: only if the key does not exist; null: always
 * @param idempotencyKey 1 to 255 visible ASCII characters that identify the write; null: a new random key
 * @param message the reason for the change, stored in the history of the key; null: no reason
 * @param timeout the time limit, which includes all retries
 */
public record WriteOptions(Long ifRevision, String idempotencyKey, String message, Duration timeout) {
    /** Writes without a condition, with a new idempotency key, and with a timeout of 30 seconds. */
    public static final WriteOptions DEFAULT = new WriteOptions(null, null, null, Duration.ofSeconds(30));

    /**
     * Writes only if the key is unchanged. Otherwise, the write fails with {@code PRECONDITION_FAILED}.
     *
     * @param revision the expected revision of the key, or 0 if the key must not exist. An inherited value matches its
     *     revision, and also 0.
     * @return new options
     */
    public WriteOptions ifRevision(long revision) {
        return new WriteOptions(revision, idempotencyKey, message, timeout);
    }

    /**
     * Sets the idempotency key. The server applies a write only once, even if you repeat it with the same key after a
     * restart of your program.
     *
     * @param key 1 to 255 visible ASCII characters
     * @return new options
     */
    public WriteOptions idempotencyKey(String key) {
        return new WriteOptions(ifRevision, key, message, timeout);
    }

    /**
     * Stores the reason for the change in the history of the key.
     *
     * @param text the reason
     * @return new options
     */
    public WriteOptions message(String text) {
        return new WriteOptions(ifRevision, idempotencyKey, text, timeout);
    }

    /**
     * Sets the time limit, which includes all retries. At its end, the write fails with {@code OUTCOME_UNKNOWN} if it
     * may have been applied, and otherwise with the last error, such as {@code UNREACHABLE}.
     *
     * @param limit the timeout
     * @return new options
     */
    public WriteOptions timeout(Duration limit) {
        return new WriteOptions(ifRevision, idempotencyKey, message, limit);
    }
}
