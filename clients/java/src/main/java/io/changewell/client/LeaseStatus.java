package io.changewell.client;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/**
 * A lease as the server lists it.
 *
 * @param id the id of the lease
 * @param ttl the time for which the lease outlasts a renewal
 * @param timeLeft the time until the lease ends without a renewal
 * @param holder the identity that has granted the lease, or null if it was anonymous
 * @param description the description, or null
 * @param keyCount the number of keys
 * @param keys up to ten keys that the caller can read
 */
public record LeaseStatus(
        String id, Duration ttl, Duration timeLeft, String holder, String description, long keyCount, List<Key> keys) {
    /**
     * A key of a lease.
     *
     * @param tenant the name of the tenant
     * @param collection the name of the collection
     * @param key the key
     */
    public record Key(String tenant, String collection, String key) {}

    static CompletableFuture<List<LeaseStatus>> list(Http http) {
        return Retries.call(http.nodes, node -> {
            List<LeaseStatus> all = new ArrayList<>();
            for (String query = ""; query != null;) {
                Map<String, Object> page = Json.readObject(http.text(node, http.request(node, "/leases" + query)));
                for (Object lease : (List<?>) page.get("leases")) all.add(of(Json.members(lease)));
                query = page.get("next") instanceof String next ? "?after=" + Http.escape(next) : null;
            }
            return List.copyOf(all);
        });
    }

    private static LeaseStatus of(Map<String, Object> lease) {
        List<Key> keys = ((List<?>) lease.get("keys")).stream().map(Json::members).map(key ->
            new Key((String) key.get("tenant"), (String) key.get("collection"), (String) key.get("key"))).toList();
        return new LeaseStatus((String) lease.get("id"), durationOf(lease.get("ttlSeconds")),
            durationOf(lease.get("secondsLeft")), (String) lease.get("holder"), (String) lease.get("description"),
            (Long) lease.get("keyCount"), keys);
    }

    private static Duration durationOf(Object seconds) {
        return Duration.ofMillis(Math.round(((Number) seconds).doubleValue() * 1000));
    }
}
