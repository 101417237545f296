package io.changewell.client;

/** A change to a copy, as it is read from the feed and stored in the file. */
sealed interface Edit {
    /** Tells which tenant of which cluster the copy belongs to. {@code tenant} is {@link ReplicaBuilder#copyName}. */
    record Identity(String clusterId, String tenantId, String tenant) implements Edit {}

    /** Sets a key, or deletes it if the row is null. */
    record Put(String collection, String key, Row row) implements Edit {}

    /** Deletes all keys of a collection. The collection then exists without keys, or does not exist. */
    record Reset(String collection, boolean exists) implements Edit {}
}
