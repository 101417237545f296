package io.changewell.client;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/** Reads and follows the keys of a lock. All client libraries and the command line use the same keys. */
record LockQueue(Client client, String tenant, String collection, String name) {
    /** Limits the requests if an error repeats. */
    static final long PAUSE_MS = 1000;

    record Place(String key, long revision) {}

    /**
     * @param places the holder, followed by the waiters
     * @param revision the list contains all changes up to this revision
     */
    record Contenders(List<Place> places, long revision) {}

    LockQueue {
        if (name.isEmpty()) throw new IllegalArgumentException("The name of a lock must not be empty.");
    }

    String keyOf(Lease lease) {
        return name + "/" + lease.id();
    }

    /** Lists the contenders with linearizable reads. */
    CompletableFuture<Contenders> list() {
        Http http = client.http;
        String path = Client.keysPath(tenant, collection) + "?values=false&prefix=" + Http.escape(name + "/");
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
            return new Contenders(places, revision);
        });
    }

    /**
     * Waits for a change. Cancel the future to close the connection.
     *
     * @param place the only key to follow, or null for all keys of the lock
     * @return true if the key was changed or deleted; false if the feed cannot tell, so that a new list is necessary
     */
    CompletableFuture<Boolean> changeOf(Place place, long since) {
        CompletableFuture<Boolean> result = new CompletableFuture<>();
        Node node = client.http.nodes.current();
        Thread thread = Mailbox.daemon(() -> {
            try {
                result.complete(follow(node, place, since));
            } catch (InterruptedException cancelled) {
                // Nobody waits for the result.
            }
        }, "changewell-lock-feed");
        thread.start();
        result.whenComplete((hasChanged, cancelled) -> thread.interrupt());
        endIfReplaced(node, result);
        return result;
    }

    /** A feed needs long to notice a frozen node. Renewals notice it sooner, and select another node. */
    private void endIfReplaced(Node node, CompletableFuture<Boolean> change) {
        CompletableFuture.delayedExecutor(PAUSE_MS, TimeUnit.MILLISECONDS, Mailbox.THREADS).execute(() -> {
            if (!node.equals(client.http.nodes.current())) change.complete(false);
            else if (!change.isDone()) endIfReplaced(node, change);
        });
    }

    private boolean follow(Node node, Place place, long since) throws InterruptedException {
        Http http = client.http;
        String path = "/changes?tenant=" + Http.escape(tenant) + "&collection=" + Http.escape(collection)
            + (place == null ? "" : "&key=" + Http.escape(place.key)) + "&since=" + since;
        try (Response feed = http.send(node, http.request(node, path).header("Accept", "application/x-ndjson"))) {
            if (feed.status != 200) throw feed.problem();
            for (String line; (line = feed.next()) != null;) {
                Edit edit = FeedLine.parse(line).edit;
                if (edit instanceof Edit.Reset) return true;
                if (edit instanceof Edit.Put put && put.key().startsWith(name + "/")) return true;
            }
        } catch (RuntimeException error) {
            // If the error is permanent, the list reports it.
        }
        http.nodes.skip(node);
        Thread.sleep(PAUSE_MS);
        return false;
    }
}
