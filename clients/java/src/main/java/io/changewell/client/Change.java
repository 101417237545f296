package io.changewell.client;

/**
 * A key whose value changed in a {@link Step}.
 *
 * @param collection the name of the collection
 * @param key the key
 * @param text the new value as JSON text, or null if the key was deleted
 * @param previousText the value before the step as JSON text, or null if the key did not exist
 */
public record Change(String collection, String key, String text, String previousText) {
    /**
     * Returns whether the key was deleted.
     *
     * @return true if the key no longer exists
     */
    public boolean isDelete() {
        return text == null;
    }
}
