package io.changewell.client;

import java.time.Instant;

/**
 * A key whose value changed in a {@link Step}.
 *
 * @param collection the name of the collection
 * @param key the key
 * @param text the new value as JSON text, or null if the key was deleted
 * @param previousText the value before the step as JSON text, or null if the key did not exist
 * @param expiresAt the earliest time at which the server deletes the new value, or null if it has no time to live
 * @param lease the id of the lease of the new value, or of the deleted value; null if it has none
 * @param expired true if the time of the key or of its lease has ended. The key is then deleted, or has an inherited
 *     value again. False if the replica had to load all data again.
 */
public record Change(String collection, String key, String text, String previousText, Instant expiresAt, String lease,
        boolean expired) {
    /**
     * Creates a change without an expiry.
     *
     * @param collection the name of the collection
     * @param key the key
     * @param text the new value as JSON text, or null if the key was deleted
     * @param previousText the value before the step as JSON text, or null if the key did not exist
     */
    public Change(String collection, String key, String text, String previousText) {
        this(collection, key, text, previousText, null, null, false);
    }

    /**
     * Returns whether the key was deleted.
     *
     * @return true if the key no longer exists
     */
    public boolean isDelete() {
        return text == null;
    }

    @Override
    public String toString() {
        return "Change[collection=" + collection + ", key=" + key + ", text=" + text + ", previousText=" + previousText
            + (expired ? ", expired=true" : "") + Expiry.describe("expiresAt", expiresAt, lease);
    }
}
