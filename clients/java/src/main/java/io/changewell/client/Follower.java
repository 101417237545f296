package io.changewell.client;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;

/** Keeps the copy up to date until its thread is interrupted. No error ends it. */
final class Follower implements Runnable {
    /** After these errors, the copy must be loaded again from the start. */
    private static final Set<String> RELOAD_CODES =
        Set.of("HISTORY_GONE", "REVISION_LOST", "RIGHTS_CHANGED", "INHERITANCE_CHANGED");
    /**
     * The stream waits this long for the connection that reads the addresses of the members. If a node is busy, another
     * connection would take even longer.
     */
    private static final long LEARN_MS_MAX = 5_000;

    private final Http http;
    private final String tenant;
    /** Null without rings. With a ring, the follower reads the tenant only after the ring was deleted. */
    private final RingChoice rings;
    private final String copyName;
    private final boolean inherit;
    private final LiveCopy live;
    private final Reporter reporter;
    private final boolean clearIfForbidden;
    private final Backoff backoff;
    /** The error that requires a reload, or null. */
    private String reloadCode;
    private boolean hasConnected;
    /** True if a node has confirmed the copy since the last error. */
    private boolean isConfirmed;
    /** True if the copy of this connection was loaded from the start, and is not visible yet. */
    private boolean isReload;

    Follower(Http http, ReplicaBuilder options, RingChoice rings, LiveCopy live, Reporter reporter) {
        this.http = http;
        this.live = live;
        this.reporter = reporter;
        this.rings = rings;
        tenant = options.tenant;
        copyName = options.copyName(rings);
        inherit = options.inherit;
        clearIfForbidden = options.clearIfForbidden;
        backoff = new Backoff(http, max -> ThreadLocalRandom.current().nextLong(max), System::nanoTime);
    }

    @Override
    public void run() {
        try {
            for (long attempts = 1; !live.isClosed(); attempts++) {
                Node node = http.nodes.current();
                String token = http.tokenOrNull();
                try {
                    backoff.checkInTime(node);
                    follow(node);
                } catch (RuntimeException | Error error) {
                    // Also after an OutOfMemoryError, the status must not stay CURRENT.
                    ChangewellException problem = ChangewellException.of(error);
                    boolean wasConfirmed = isConfirmed;
                    isConfirmed = false;
                    // A stream ends when its token expires. With a renewed token, this is no failure.
                    if (wasConfirmed && problem.status() == 401 && !Objects.equals(token, http.tokenOrNull())) continue;
                    http.nodes.skip(node);
                    handle(problem);
                    // The program may wait for the first connection, so the other URLs and a reload follow at once.
                    int quickAttempts = http.nodes.configured + (reloadCode == null ? 0 : 1);
                    if (!hasConnected && attempts < quickAttempts) continue;
                    http.isReconnecting = live.view().copy.identity != null;
                    live.allUrlsFailed.complete(null);
                    backoff.pause(problem);
                }
            }
        } catch (InterruptedException closed) {
            // The replica was closed.
        }
    }

    private void handle(ChangewellException problem) {
        boolean mustClear = clearIfForbidden && problem.status() == 403 && problem.isRejection()
            && live.status().state() != Status.State.STARTING;
        if (mustClear) live.clear(Status.State.STALE, problem);
        if (RELOAD_CODES.contains(problem.code())) reloadCode = problem.code();
        live.fail(problem);
    }

    /** Follows the changes until the connection fails, which always ends with an exception. */
    private void follow(Node node) throws InterruptedException {
        Copy copy = live.view().copy;
        boolean continues = copy.identity != null && !hasNewRing(node, copy.identity);
        try {
            if (continues) follow(node, reloadCode == null ? copy : new Copy(copy.identity, 0, null));
        } catch (ChangewellException error) {
            if (!error.code().equals("TENANT_NOT_FOUND") && !error.code().equals("CLUSTER_CHANGED")) throw error;
        }
        // A tenant that was deleted and created again has a new id.
        follow(node, new Copy(findTenant(node), 0, null));
    }

    /** A ring that was created again replaces the parent. Like the feeds, this check must work without a leader. */
    private boolean hasNewRing(Node node, Edit.Identity known) throws InterruptedException {
        String id = rings == null ? null : rings.find(name -> getTenant(node, name, "?consistency=local"), false);
        return id != null && !id.equals(known.tenantId());
    }

    private Map<String, Object> getTenant(Node node, String name, String query) throws InterruptedException {
        try (Response response = get(node, "/tenants/" + Http.escape(name) + query)) {
            if (response.status != 200) throw response.problem();
            return Json.readObject(response.text());
        }
    }

    private void follow(Node node, Copy copy) throws InterruptedException {
        isReload = copy.revision == 0;
        String id = Http.escape(copy.identity.tenantId());
        // This feed is short and always complete, but its intermediate states can lack keys.
        copy = load(node, "/tenants/" + id + "/changes?since=", copy);
        Copy old = live.view().copy;
        // Only a restore can make the newest revision lower.
        if (copy.revision < old.revision && copy.identity.equals(old.identity)
                && !"REVISION_LOST".equals(reloadCode)) {
            throw new ChangewellException("REVISION_AHEAD", "The node has older data than the copy.", null);
        }
        http.nodes.setCluster(copy.identity.clusterId());
        if (isReload || copy.collections != old.collections) offer(copy);
        else live.publish(copy, false);
        reporter.restart();
        reloadCode = null;
        hasConnected = true;
        isConfirmed = true;
        CountDownLatch learnt = new CountDownLatch(1);
        Mailbox.THREADS.execute(() -> {
            findNodes(node);
            learnt.countDown();
        });
        learnt.await(LEARN_MS_MAX, TimeUnit.MILLISECONDS);
        publishSteps(node, "/changes?tenant=" + id + "&since=", copy);
    }

    /** Makes a changed copy visible if the program accepts it. */
    private void offer(Copy copy) throws InterruptedException {
        Rejection rejection = live.validate(copy, isReload);
        // The validator may have consumed the interrupt.
        if (live.isClosed()) throw new InterruptedException();
        if (rejection == null) {
            live.publish(copy, isReload);
            isReload = false;
            return;
        }
        live.reject(rejection);
        if (live.status().state() != Status.State.STARTING) return;
        // The program can end as soon as opening fails, so the report comes first.
        reporter.close(ConsumerState.Ending.FAILED).join();
        live.firstCopy.completeExceptionally(rejection.problem());
        throw new InterruptedException();
    }

    /**
     * Returns the copy with all newer changes. If the connection fails, the next attempt must not continue with the
     * changes so far: another node can be older and not send the previous value of a key that this node has skipped.
     */
    private Copy load(Node node, String path, Copy start) throws InterruptedException {
        List<Edit> edits = new ArrayList<>();
        try (Response response = getFeed(node, path + start.revision, "Prefer", "until-end")) {
            check(response, start);
            while (true) {
                FeedLine line = next(response);
                if (line.edit != null) edits.add(line.edit);
                if (!line.atEnd) continue;
                response.finish();
                Copy copy = start.apply(edits, line.revision);
                boolean hasCluster = copy.identity.clusterId() != null;
                return hasCluster ? copy : copy.of(Objects.requireNonNullElse(response.clusterId(), ""));
            }
        }
    }

    /** Reads the feed and publishes each step until the connection ends. */
    private void publishSteps(Node node, String path, Copy start) throws InterruptedException {
        Copy copy = start;
        List<Edit> edits = new ArrayList<>();
        boolean hasWrite = false;
        try (Response response = getFeed(node, path + copy.revision)) {
            check(response, copy);
            while (true) {
                FeedLine line = next(response);
                if (line.edit != null) edits.add(line.edit);
                hasWrite |= !line.isProgress;
                // Without `atEnd`, the last change can be in the middle of a batch.
                if (!line.atEnd && !(line.isProgress && edits.isEmpty())) continue;
                copy = copy.apply(edits, line.revision);
                backoff.reset();
                boolean wasRejected = live.rejection != null;
                if (!edits.isEmpty()) offer(copy);
                else if (live.rejection == null) live.publish(copy, false);
                edits.clear();
                // A report before the listeners have finished would only delay the confirmation.
                boolean isEarly = live.consumer != null && live.consumer.isBusy() && live.rejection == null;
                if (hasWrite && (wasRejected || !isEarly)) reporter.request();
                hasWrite = false;
            }
        }
    }

    /** Throws ChangewellException if the feed does not continue the copy. */
    private void check(Response feed, Copy copy) throws InterruptedException {
        String clusterId = feed.clusterId();
        String expected = copy.identity.clusterId();
        if (clusterId != null && expected != null && !clusterId.equals(expected)) {
            throw new ChangewellException("CLUSTER_CHANGED",
                "The node belongs to cluster " + clusterId + ", but the copy is from another cluster.", null);
        }
        if (inherit) feed.checkInherited();
        if (feed.status != 200) throw feed.problem();
    }

    private static FeedLine next(Response feed) throws InterruptedException {
        String line = feed.next();
        if (line == null) throw ChangewellException.connectionClosed();
        return FeedLine.parse(line);
    }

    private Response getFeed(Node node, String path, String... headers) throws InterruptedException {
        return get(node, inherit ? path + "&inherit=true" : path, headers);
    }

    private Response get(Node node, String path, String... headers) throws InterruptedException {
        var request = http.request(node, path).header("Accept", "application/x-ndjson, application/json");
        if (headers.length > 0) request.headers(headers);
        if (live.consumer != null) request.header(ConsumerState.ID_HEADER, live.consumer.id);
        return http.send(node, request);
    }

    private Edit.Identity findTenant(Node node) throws InterruptedException {
        Edit.Identity known = live.view().copy.identity;
        String ringId = rings == null ? null : rings.find(name -> getTenant(node, name, ""), known == null);
        if (ringId != null) return new Edit.Identity(null, ringId, copyName);
        try (Response response = get(node, "/tenants/" + Http.escape(tenant))) {
            if (response.status == 200) {
                if (rings != null) rings.warnOfFallback();
                Object id = Json.readObject(response.text()).get("id");
                // Only feeds and errors identify the cluster.
                return new Edit.Identity(null, id.toString(), copyName);
            }
            ChangewellException problem = response.problem();
            boolean isSameCluster = known != null && known.clusterId().equals(response.clusterId());
            if (isSameCluster && problem.code().equals("TENANT_NOT_FOUND")) live.clear(Status.State.GONE, problem);
            throw problem;
        }
    }

    /** Learns the addresses of the other nodes, for the case that the configured ones fail. */
    private void findNodes(Node node) {
        try (Response response = get(node, "/cluster")) {
            if (response.status != 200) return;
            List<String> addresses = new ArrayList<>();
            Map<String, Object> cluster = Json.readObject(response.text());
            for (Object member : (List<?>) cluster.get("members")) {
                addresses.add((String) ((Map<?, ?>) member).get("apiAddress"));
            }
            http.nodes.learn(node, (String) cluster.get("clusterId"), addresses);
        } catch (RuntimeException | InterruptedException error) {
            // The next connection tries it again.
        }
    }
}
