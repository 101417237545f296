package io.changewell.client;

/**
 * A change to a copy, as it is read from the feed and stored in the file. {@link Put} and {@link Reset} are classes,
 * because Java records would make the jar larger.
 */
sealed interface Edit {
    /** Tells which tenant of which cluster the copy belongs to. */
    record Identity(String clusterId, String tenantId, String tenant) implements Edit {}

    /** Sets a key, or deletes it if the row is null. */
    final class Put implements Edit {
        final String collection;
        final String key;
        final Row row;

        Put(String collection, String key, Row row) {
            this.collection = collection;
            this.key = key;
            this.row = row;
        }
    }

    /** Deletes all keys of a collection. The collection then exists without keys, or does not exist. */
    final class Reset implements Edit {
        final String collection;
        final boolean exists;

        Reset(String collection, boolean exists) {
            this.collection = collection;
            this.exists = exists;
        }
    }
}
