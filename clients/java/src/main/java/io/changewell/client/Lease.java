package io.changewell.client;

import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/**
 * A lease that renews itself until it is closed. The server deletes the keys of a lease when it ends, for example after
 * a crash of this program.
 *
 * <p>The lease counts as lost when 80 % of its time have passed since the last successful renewal was sent. This is
 * before the server can end it, if the clock rates of the machines differ by less than 10 %. A lost lease stays lost.
 */
public final class Lease implements AutoCloseable {
    private static final long CHECK_MS_MAX = 1000;
    private static final long CLOSE_SECONDS_MAX = 5;

    /** A reading of both clocks. The monotonic clock can stop while the machine is suspended. */
    private record Moment(long nanos, long wallMs) {
        static Moment now() {
            return new Moment(System.nanoTime(), System.currentTimeMillis());
        }

        long ageMs() {
            return Math.max((System.nanoTime() - nanos) / 1_000_000, System.currentTimeMillis() - wallMs);
        }
    }

    /**
     * What the server knows about the lease of a contender. Before cluster version 3, only the key is known.
     *
     * @param tenant the current name of the tenant of the key; null if there is no key that the caller can read
     * @param joinedTenant the name of the tenant when the key was written, or null
     * @param hasToWait true if the lease of an earlier contender still exists
     */
    record State(boolean hasKey, String tenant, String joinedTenant, boolean hasToWait) {}

    final long ttlMs;
    private final Http http;
    private final String id;
    private final CompletableFuture<ChangewellException> lost = new CompletableFuture<>();
    /** The moment at which the last successful grant or renewal was sent. */
    private Moment confirmed;
    /** The node of the last renewal, until one succeeds. */
    private Node asked;
    /** The error of the last renewal, or null. */
    private ChangewellException problem;
    /** The cluster that has last confirmed the lease. A restored cluster has a new id. */
    private volatile String clusterId;
    /** The last 401 since a renewal has succeeded. After several of them, the node only reports too many attempts. */
    private ChangewellException rejection;
    /** True if the current renewal has started too late. */
    private boolean wasPaused;
    private boolean hasEnded;

    private Lease(Http http, String id, long ttlSeconds, Moment sent) {
        this.http = http;
        this.id = id;
        ttlMs = ttlSeconds * 1000;
        confirmed = sent;
    }

    /** @param description null for none */
    static CompletableFuture<Lease> grant(Http http, Duration ttl, String description) {
        long seconds = Expiry.secondsOf(ttl);
        String body = "{\"ttlSeconds\":" + seconds
            + (description == null ? "" : ",\"description\":" + Json.quote(description)) + "}";
        CompletableFuture<Lease> result = new CompletableFuture<>();
        // If a response is lost, its lease has no keys and ends by itself.
        Retries.call(http.nodes, node -> {
            Moment sent = Moment.now();
            Lease lease;
            try (Response response = http.sendShort(node, http.request(node, "/leases")
                    .header("Content-Type", "application/json").POST(BodyPublishers.ofString(body)))) {
                if (response.status >= 300) throw response.problem();
                lease = new Lease(http, idOf(response.text()), seconds, sent);
                lease.clusterId = response.clusterId();
            }
            if (sent.ageMs() < lease.ttlMs / 2) return lease;
            throw new ChangewellException("UNREACHABLE",
                "The node needed more than half of the time of the lease to grant it. Use a longer time.", null);
        }).whenComplete((lease, error) -> {
            if (error != null) result.completeExceptionally(error);
            else {
                lease.check();
                if (!result.complete(lease)) lease.revoke();
            }
        });
        return result;
    }

    /** Throws IllegalArgumentException if a successful response is not from a node, but for example from a proxy. */
    private static String idOf(String response) {
        if (Json.readObject(response).get("id") instanceof String text) return text;
        throw new IllegalArgumentException("The response has no lease id.");
    }

    /**
     * Returns the id.
     *
     * @return 16 hexadecimal digits, for {@link Expiry#with(String)} and the changes of a transaction
     */
    public String id() {
        return id;
    }

    /**
     * Returns whether the lease is valid. This method reads the clocks, so it is also correct directly after a pause of
     * the program.
     *
     * @return false if the lease was closed or may have ended
     */
    public synchronized boolean isHeld() {
        if (!hasEnded && leftMs() <= 0) {
            end(new ChangewellException("LEASE_UNCONFIRMED",
                "The lease " + id + " was not renewed in time. " + obstacle(), problem));
        }
        return !hasEnded;
    }

    /**
     * Reports the end of the lease.
     *
     * @return a future that completes with the reason: {@code LEASE_UNCONFIRMED} if no node has renewed the lease in
     *     time, {@code LEASE_NOT_FOUND} if the server has ended it, or {@code CLOSED} if this object has revoked it
     */
    public CompletableFuture<ChangewellException> lost() {
        return lost.copy();
    }

    /**
     * Ends the lease and deletes its keys. The renewals stop even if the request fails.
     *
     * @return a future that completes when the lease no longer exists
     */
    public CompletableFuture<Void> revoke() {
        end(new ChangewellException("CLOSED", "Lease " + id + " was revoked.", null));
        return Retries.call(http.nodes, node -> {
            try {
                Json.revisionOf(Json.readObject(http.text(node, http.request(node, "/leases/" + id).DELETE())));
            } catch (ChangewellException error) {
                if (!error.code().equals("LEASE_NOT_FOUND")) throw error;
            }
            return null;
        });
    }

    /** Revokes the lease, and waits up to five seconds for this. If no node responds, the lease ends after its time. */
    @Override
    public void close() {
        revoke().exceptionally(error -> null).completeOnTimeout(null, CLOSE_SECONDS_MAX, TimeUnit.SECONDS).join();
    }

    /** Stops the renewals. Only the first reason counts. */
    synchronized void end(ChangewellException reason) {
        if (hasEnded) return;
        hasEnded = true;
        // On another thread, because the application can add slow actions to the future.
        lost.completeAsync(() -> reason, Mailbox.THREADS);
    }

    /** Reads the lease from a node. Ends the lease if another cluster responds that it has none. */
    State read(Node node) throws InterruptedException {
        Map<String, Object> lease = Json.readObject(send(node, http.request(node, "/leases/" + id)));
        List<?> keys = (List<?>) lease.get("keys");
        String tenant = keys.isEmpty() ? null : (String) Json.members(keys.get(0)).get("tenant");
        Map<String, Object> lock = lease.get("lock") == null ? Map.of() : Json.members(lease.get("lock"));
        boolean hasKey = (Long) lease.get("keyCount") > 0;
        return new State(hasKey, tenant, (String) lock.get("tenant"), lock.containsKey("waitsFor"));
    }

    private String send(Node node, HttpRequest.Builder request) throws InterruptedException {
        try (Response response = http.sendShort(node, request)) {
            if (response.status < 300) {
                clusterId = response.clusterId();
                return response.text();
            }
            ChangewellException error = response.problem();
            if (error.code().equals("LEASE_NOT_FOUND") && !Objects.equals(response.clusterId(), clusterId)) {
                endAsMissing("The cluster was restored or replaced, and does not have the lease " + id + ".", error);
            }
            throw error;
        }
    }

    private void endAsMissing(String message, ChangewellException error) {
        if (isHeld()) end(new ChangewellException(error.code(), error.status(), message, error.details(), 0, error));
    }

    private String obstacle() {
        if (wasPaused || isOverdue()) return "This process was paused, or its clock has jumped.";
        if (rejection != null) return "The credentials were revoked or have expired. " + rejection.getMessage();
        if (problem == null) return "No node has responded.";
        return (problem.code().equals("UNREACHABLE") ? "No node has responded. " : "") + problem.getMessage();
    }

    /** Remembers an error that can explain why the renewals fail. */
    synchronized void note(ChangewellException error) {
        if (error.code().equals("UNAUTHENTICATED")) rejection = error;
    }

    /** Returns true if the first attempt of a renewal should have started long ago. */
    private boolean isOverdue() {
        return asked == null && confirmed.ageMs() >= ttlMs * 6 / 10;
    }

    private long leftMs() {
        return ttlMs * 8 / 10 - confirmed.ageMs();
    }

    /**
     * Starts a renewal if one is due. It does not wait for the previous one, so a silent node costs only one interval,
     * and the response of a slow node still counts.
     */
    private synchronized void check() {
        if (!isHeld()) return;
        if (confirmed.ageMs() >= ttlMs / 3) {
            if (asked == null) wasPaused = isOverdue();
            else http.nodes.skip(asked);
            Node node = http.nodes.current();
            asked = node;
            Mailbox.THREADS.execute(() -> renew(node));
        }
        long delayMs = Math.min(Math.min(CHECK_MS_MAX, ttlMs / 10), leftMs());
        CompletableFuture.delayedExecutor(delayMs, TimeUnit.MILLISECONDS, Mailbox.THREADS).execute(this::check);
    }

    private void renew(Node node) {
        Moment sent = Moment.now();
        try {
            idOf(send(node, http.request(node, "/leases/" + id + "/renew").POST(BodyPublishers.noBody())));
            renewed(sent);
        } catch (RuntimeException | InterruptedException error) {
            failed(ChangewellException.of(error));
        }
    }

    private synchronized void renewed(Moment sent) {
        if (!isHeld() || sent.nanos - confirmed.nanos < 0) return;
        confirmed = sent;
        asked = null;
        problem = null;
        rejection = null;
        wasPaused = false;
    }

    private synchronized void failed(ChangewellException error) {
        problem = error;
        note(error);
        if (!error.code().equals("LEASE_NOT_FOUND")) return;
        // The server lets a lease expire only after this object has given it up, so an expiry is not the cause.
        endAsMissing("The lease " + id + " was revoked, or this client has changed its identity.", error);
    }
}
