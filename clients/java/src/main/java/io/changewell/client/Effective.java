package io.changewell.client;

/**
 * The value that applies to a tenant: its own value, or one that an ancestor shares.
 *
 * @param entry the value with its JSON text, and the revision and time of the write in its source tenant
 * @param from the name of the tenant that has the value
 * @param expiry tells when the value ends; null if it is permanent
 */
public record Effective(Versioned<String> entry, String from, Expiry expiry) {}
