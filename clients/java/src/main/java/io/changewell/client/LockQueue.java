package io.changewell.client;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

/** Reads and follows the keys of a lock. All client libraries and the command line use the same keys. */
record LockQueue(Client client, String tenant, String collection, String name) {
    /** Limits the requests if an error repeats. */
    static final long PAUSE_MS = 1000;

    record Place(String key, long revision) {}

    /**
     * @param places the holder, followed by the waiters
     * @param revision the list contains all changes up to this revision
     * @param isInherited true if the tenant only inherits the collection, until the first contender creates its own
     */
    record Contenders(List<Place> places, long revision, boolean isInherited) {}

    LockQueue {
        if (name.isEmpty()) throw new IllegalArgumentException("The name of a lock must not be empty.");
    }

    String keyOf(Lease lease) {
        return name + "/" + lease.id();
    }

    /** Lists the contenders with linearizable reads. */
    CompletableFuture<Contenders> list() {
        return list(name + "/");
    }

    /** @param prefix selects a part of the keys */
    CompletableFuture<Contenders> list(String prefix) {
        Http http = client.http;
        String path = Client.keysPath(tenant, collection) + "?values=false&prefix=" + Http.escape(prefix);
        return Retries.call(http.nodes, node -> {
            List<Place> places = new ArrayList<>();
            long revision = Long.MAX_VALUE;
            for (String after = ""; after != null;) {
                try (Response response = http.sendShort(node, http.request(node, path + after))) {
                    if (response.status != 200) throw response.problem();
                    Map<String, Object> page = Json.readObject(response.text());
                    revision = Math.min(revision, response.revision());
                    for (Object each : (List<?>) page.get("keys")) {
                        Map<String, Object> entry = Json.members(each);
                        if (entry.get("lease") instanceof String id && entry.get("key").equals(name + "/" + id)) {
                            places.add(new Place(name + "/" + id, (Long) entry.get("revision")));
                        }
                    }
                    after = page.get("next") instanceof String next ? "&after=" + Http.escape(next) : null;
                }
            }
            places.sort(Comparator.comparingLong(Place::revision));
            return new Contenders(places, revision, false);
        });
    }

    /** Like {@link #list()}, but a collection that the tenant only inherits has an empty queue. */
    CompletableFuture<Contenders> listOrInherited() {
        // The second list finds a contender that has joined before the revision.
        return listOr(() -> inheritedRevision().thenCompose(revision ->
            listOr(() -> CompletableFuture.completedFuture(new Contenders(List.of(), revision, true)))));
    }

    private CompletableFuture<Contenders> listOr(Supplier<CompletableFuture<Contenders>> withoutCollection) {
        return list().exceptionallyCompose(error -> ChangewellException.of(error).code().equals("COLLECTION_NOT_FOUND")
            ? withoutCollection.get() : CompletableFuture.failedFuture(error));
    }

    private CompletableFuture<Long> inheritedRevision() {
        Http http = client.http;
        String path = Client.keysPath(tenant, collection) + "?values=false&limit=1&inherit=true";
        return Retries.call(http.nodes, node -> {
            try (Response response = http.sendShort(node, http.request(node, path))) {
                if (response.status != 200) throw response.problem();
                response.text();
                return response.revision();
            }
        });
    }

    /** @param place the only key to follow, or null for all keys of the collection */
    String feedPath(Place place, long since) {
        return "/changes?tenant=" + Http.escape(tenant) + "&collection=" + Http.escape(collection)
            + (place == null ? "" : "&key=" + Http.escape(place.key)) + "&since=" + since;
    }

    /**
     * Waits for a change of a key, its collection or its tenant. Complete or cancel the future to close the connection.
     * The feed does not report the rename of an ancestor, so a long wait needs a time limit or another check.
     *
     * @return the members of the change; null if the feed has failed
     */
    CompletableFuture<Map<String, Object>> changeOf(Place place, long since) {
        return changeIn(feedPath(place, since));
    }

    /** Like {@link #changeOf}, for any key of a queue that is empty. */
    CompletableFuture<Map<String, Object>> firstChangeOf(Contenders empty) {
        return changeIn(feedPath(null, empty.revision) + (empty.isInherited ? "&inherit=true" : ""));
    }

    private CompletableFuture<Map<String, Object>> changeIn(String path) {
        CompletableFuture<Map<String, Object>> result = new CompletableFuture<>();
        Node node = client.http.nodes.current();
        Thread thread = Mailbox.daemon(() -> {
            try {
                result.complete(follow(node, path));
            } catch (InterruptedException cancelled) {
                // Nobody waits for the result.
            }
        }, "changewell-lock-feed");
        thread.start();
        result.whenComplete((change, cancelled) -> thread.interrupt());
        endIfReplaced(node, result);
        return result;
    }

    /** A feed needs long to notice a frozen node. Renewals notice it sooner, and select another node. */
    private void endIfReplaced(Node node, CompletableFuture<?> change) {
        CompletableFuture.delayedExecutor(PAUSE_MS, TimeUnit.MILLISECONDS, Mailbox.THREADS).execute(() -> {
            if (!node.equals(client.http.nodes.current())) change.complete(null);
            else if (!change.isDone()) endIfReplaced(node, change);
        });
    }

    private Map<String, Object> follow(Node node, String path) throws InterruptedException {
        Http http = client.http;
        try (Response feed = http.send(node, http.request(node, path).header("Accept", "application/x-ndjson"))) {
            if (feed.status != 200) throw feed.problem();
            for (String line; (line = feed.next()) != null;) {
                Map<String, Object> change = FeedLine.membersOf(line);
                if (!(change.get("revision") instanceof Long)) continue;
                // A change without a key can be the deletion of the collection, or the rename of the tenant.
                if (!(change.get("key") instanceof String key) || key.startsWith(name + "/")) return change;
            }
        } catch (RuntimeException error) {
            // If the error is permanent, the list reports it.
        }
        http.nodes.skip(node);
        Thread.sleep(PAUSE_MS);
        return null;
    }
}
