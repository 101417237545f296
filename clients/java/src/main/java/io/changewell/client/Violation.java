package io.changewell.client;

import java.util.Map;

/**
 * A part of a value that does not match a schema.
 *
 * @param tenant the tenant of the value
 * @param collection the collection of the value
 * @param key the key of the value
 * @param pointer a JSON Pointer (RFC 6901) to the part; empty for the whole value
 * @param rule the keyword of the schema, such as {@code type} or {@code maximum}
 * @param message a description for people
 * @param value the part, as described for {@link Json#read(String)}; null if there is an excerpt
 * @param excerpt the start of the JSON text of the part if it is long or has a number with many digits; otherwise null
 * @param pattern the key pattern of the schema
 * @param from the tenant that has the schema
 */
public record Violation(String tenant, String collection, String key, String pointer, String rule, String message,
        Object value, String excerpt, String pattern, String from) {
    static Violation of(Map<String, Object> members) {
        return new Violation((String) members.get("tenant"), (String) members.get("collection"),
            (String) members.get("key"), (String) members.get("pointer"), (String) members.get("rule"),
            (String) members.get("message"), members.get("value"), (String) members.get("excerpt"),
            (String) members.get("pattern"), (String) members.get("from"));
    }
}
