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
 */
public record Versioned<V>(V value, String text, long revision, Instant timestamp) {}
