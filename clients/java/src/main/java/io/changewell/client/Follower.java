package io.changewell.client;

import java.net.http.HttpRequest;
import java.time.Duration;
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
    /** The stream waits for the request for the members. */
    private static final long LEARN_MS_MAX = 5_000;
    /** A proxy may ignore the request for a WebSocket. Reports wait for this time. */
    private static final Duration SOCKET_MAX = Duration.ofSeconds(5);
    /** Changes wait in the old stream for this time. */
    private static final Duration MOVE_MAX = Duration.ofSeconds(1);
    /** On a learnt address, the replica tries to return to a configured URL. The interval doubles. */
    private static final long RETURN_NS_MIN = TimeUnit.SECONDS.toNanos(5);
    private static final long RETURN_NS_MAX = TimeUnit.MINUTES.toNanos(10);
    private static final String MOVE_HEADER = "Changewell-Move";
    private static final String ACCEPTED_TYPES = "application/x-ndjson, application/json";

    /** The committed data and the trial that a node has sent, and whether it accepts WebSockets. */
    private record State(Copy committed, Trial trial, boolean offersSocket) {}

    private record Leaderless(Node node, ChangewellException problem) {}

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
    /** The node of the present attempt or stream. */
    private Node source;
    /** The error that requires a reload, or null. */
    private String reloadCode;
    private boolean hasConnected;
    /** True if a node has confirmed the copy since the last error. */
    private boolean isConfirmed;
    /** True if the copy of this connection was loaded from the start, and is not visible yet. */
    private boolean isReload;
    /** The last node that has reported NO_LEADER since the last pause, or null. */
    private Leaderless leaderless;
    private long returnIntervalNs;
    /** The time of the arrival, or of the last attempt to return. */
    private long returnTriedAt;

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
                source = http.nodes.current();
                String token = http.tokenOrNull();
                try {
                    backoff.checkInTime(source);
                    follow(source);
                } catch (RuntimeException | Error error) {
                    // Also after an OutOfMemoryError, the status must not stay CURRENT.
                    ChangewellException problem = ChangewellException.of(error);
                    boolean wasConfirmed = isConfirmed;
                    isConfirmed = false;
                    // A stream ends when its token expires. With a renewed token, this is no failure.
                    if (wasConfirmed && problem.status() == 401 && !Objects.equals(token, http.tokenOrNull())) continue;
                    http.nodes.skip(source);
                    handle(problem);
                    if (problem.code().equals("NO_LEADER")) leaderless = new Leaderless(source, problem);
                    // The program may wait for the first connection, so the other URLs and a reload follow at once.
                    int quickAttempts = http.nodes.configured + (reloadCode == null ? 0 : 1);
                    if (!hasConnected && attempts < quickAttempts) continue;
                    if (leaderless != null && live.status().state() == Status.State.STARTING) loadStaleCopy(leaderless);
                    leaderless = null;
                    http.setReconnecting(live.view().copy.identity != null);
                    live.allUrlsFailed.complete(null);
                    backoff.pause(problem);
                }
            }
        } catch (InterruptedException closed) {
            // The replica was closed.
        }
    }

    /** Lets a program start although no URL leads to a node with a leader. */
    private void loadStaleCopy(Leaderless from) throws InterruptedException {
        Copy copy;
        try {
            Edit.Identity found = findTenant(from.node, "?consistency=local");
            String path = "/tenants/" + Http.escape(found.tenantId()) + "/changes?since=";
            copy = load(from.node, path, new Copy(found, 0, null)).committed;
        } catch (RuntimeException error) {
            // The node can be too far behind to know the tenant, so its error says nothing about the cluster.
            return;
        }
        live.noLeader = from.problem;
        // Opening must not wait for a confirmation.
        live.settled.complete(null);
        isReload = true;
        offer(copy, Trial.NONE);
        http.nodes.setCluster(copy.identity.clusterId());
        findNodes(from.node);
    }

    private void handle(ChangewellException problem) {
        boolean mustClear = clearIfForbidden && problem.status() == 403 && problem.isRejection()
            && live.status().state() != Status.State.STARTING;
        if (mustClear) live.clear(Status.State.STALE, problem);
        if (RELOAD_CODES.contains(problem.code())) reloadCode = problem.code();
        live.fail(problem);
        live.lease.loseContact();
    }

    /** Follows the changes until the connection fails, which always ends with an exception. */
    private void follow(Node node) throws InterruptedException {
        Copy copy = live.view().copy.committed;
        // The search for the tenant needs a leader, which must confirm a copy from a node without one.
        boolean continues = copy.identity != null && live.noLeader == null && !hasNewRing(node, copy.identity);
        try {
            if (continues) follow(node, reloadCode == null ? copy : new Copy(copy.identity, 0, null));
        } catch (ChangewellException error) {
            if (!error.code().equals("TENANT_NOT_FOUND") && !error.code().equals("CLUSTER_CHANGED")) throw error;
        }
        // A tenant that was deleted and created again has a new id.
        follow(node, new Copy(findTenant(node, ""), 0, null));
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
        State loaded = load(node, "/tenants/" + id + "/changes?since=", copy);
        copy = loaded.committed;
        Copy old = live.view().copy;
        // Only a restore can make the newest revision lower.
        if (copy.revision < old.revision && copy.identity.equals(old.identity)
                && !"REVISION_LOST".equals(reloadCode)) {
            throw new ChangewellException("REVISION_AHEAD", "The node has older data than the copy.", null);
        }
        http.nodes.setCluster(copy.identity.clusterId());
        live.noLeader = null;
        reporter.hold(SOCKET_MAX);
        Trial allowed = live.lease.renew(copy.revision, loaded.trial);
        if (isReload || !live.hasAccepted(copy, allowed)) offer(copy, allowed);
        else live.publish(live.view().copy.at(copy.revision), false);
        reloadCode = null;
        hasConnected = true;
        isConfirmed = true;
        String path = "/changes?tenant=" + id + "&since=";
        publishSteps(openStream(node, path, loaded), path, loaded, allowed);
    }

    /** Opens the stream on the connection of the catch-up, and starts the reports. */
    private Lines openStream(Node node, String path, State start) throws InterruptedException {
        Copy copy = start.committed;
        FeedSocket socket = start.offersSocket ? trySocket(node, path, copy) : null;
        try {
            if (socket != null) return socket;
            if (!start.offersSocket) findNodesInTime(node);
            return checked(http.send(node, feed(node, path, copy).header(MOVE_HEADER, "able")), copy);
        } finally {
            reporter.restart(socket, copy.identity.tenantId());
        }
    }

    /** Returns null after any failure. The request for a plain stream then shows the reason, or passes the proxy. */
    private FeedSocket trySocket(Node node, String path, Copy copy) throws InterruptedException {
        try {
            FeedSocket socket = socket(node, path, copy, "able");
            http.open(node, socket, SOCKET_MAX);
            return checked(socket, copy);
        } catch (ChangewellException failed) {
            return null;
        }
    }

    /** Makes a changed copy visible if the program accepts it. */
    private void offer(Copy committed, Trial trial) throws InterruptedException {
        Rejection rejection = live.offer(committed, trial, isReload);
        // The validator may have consumed the interrupt.
        if (live.isClosed()) throw new InterruptedException();
        if (rejection == null) {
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
    private State load(Node node, String path, Copy start) throws InterruptedException {
        List<Edit> edits = new ArrayList<>();
        Trial trial = Trial.NONE;
        try (Response response = http.send(node, feed(node, path, start).header("Prefer", "until-end"))) {
            check(response, start);
            while (true) {
                FeedLine line = next(response);
                if (line.edit != null) edits.add(line.edit);
                if (line.trial != null) trial = readTrial(response, line.trial);
                if (!line.atEnd) continue;
                response.finish();
                Copy copy = start.apply(edits, line.revision);
                String clusterId = Objects.requireNonNullElse(response.clusterId(), "");
                if (copy.identity.clusterId() == null) copy = copy.of(clusterId);
                return new State(copy, trial, response.offersSocket());
            }
        }
    }

    /**
     * Publishes each step until the connection ends, and closes the stream.
     *
     * @param allowed the trial of the start, unless the replica has left it
     */
    private void publishSteps(Lines stream, String path, State start, Trial allowed) throws InterruptedException {
        Copy copy = start.committed;
        Trial offered = start.trial;
        // Each stream starts without a trial.
        Trial trial = Trial.NONE;
        List<Edit> edits = new ArrayList<>();
        boolean hasWrite = false;
        returnIntervalNs = RETURN_NS_MIN;
        returnTriedAt = System.nanoTime();
        try {
            while (true) {
                FeedLine line = next(stream);
                if (line.trial != null) {
                    trial = readTrial(stream, line.trial);
                    continue;
                }
                if (line.edit != null) edits.add(line.edit);
                if (line.addresses != null) http.nodes.learn(source, copy.identity.clusterId(), line.addresses);
                hasWrite |= !line.isProgress;
                boolean hasNewTrial = line.isProgress && !trial.equals(offered);
                // Without `atEnd`, the last change can be in the middle of a batch.
                if (!line.atEnd && !(line.isProgress && edits.isEmpty() && !hasNewTrial)) continue;
                copy = copy.apply(edits, line.revision);
                backoff.reset();
                boolean wasRejected = live.rejection != null;
                Rejection trialRejection = live.trialRejection;
                Trial allowedBefore = allowed;
                allowed = live.lease.renew(copy.revision, trial);
                hasNewTrial |= !allowed.equals(allowedBefore);
                if (!edits.isEmpty() || hasNewTrial) offer(copy, allowed);
                else if (live.rejection == null) live.publish(live.view().copy.at(copy.revision), false);
                offered = trial;
                edits.clear();
                // A report before the listeners and the probe have finished would only delay the confirmation.
                boolean isBusy = live.consumer != null && (live.consumer.isBusy() || live.needsProbe());
                boolean isEarly = isBusy && live.rejection == null;
                boolean isUrgent = wasRejected || live.trialRejection != trialRejection;
                if ((hasWrite || hasNewTrial) && (isUrgent || !isEarly)) reporter.request();
                hasWrite = false;
                if (!line.atEnd) continue;
                boolean asSocket = stream instanceof FeedSocket;
                Lines moved =
                    line.move == null ? returnIfDue(path, copy, asSocket) : move(path, copy, line.move, asSocket);
                if (moved == null) continue;
                reporter.restart(asSocket ? (FeedSocket) moved : null, copy.identity.tenantId());
                reporter.release(stream);
                stream = moved;
                trial = Trial.NONE;
            }
        } finally {
            reporter.release(stream);
        }
    }

    /** Like {@link #move}, from a learnt address to a configured URL. */
    private Lines returnIfDue(String path, Copy copy, boolean asSocket) throws InterruptedException {
        if (source.clusterId() == null || System.nanoTime() - returnTriedAt < returnIntervalNs) return null;
        Lines moved = move(path, copy, "all", asSocket);
        if (moved == null) live.log.noteLearntNode(source);
        returnIntervalNs = Math.min(2 * returnIntervalNs, RETURN_NS_MAX);
        returnTriedAt = System.nanoTime();
        return moved;
    }

    /** Opens a stream on another node, which becomes the current one. Returns null if the replica must stay. */
    private Lines move(String path, Copy copy, String move, boolean asSocket) throws InterruptedException {
        Node node = http.nodes.otherThan(source);
        try {
            Lines moved = asSocket ? moveSocket(node, path, copy, move) : moveResponse(node, path, copy, move);
            http.finishMove(node);
            source = node;
            return moved;
        } catch (RuntimeException failed) {
            // The node repeats its request.
            return null;
        }
    }

    private Lines moveSocket(Node node, String path, Copy copy, String move) throws InterruptedException {
        FeedSocket socket = socket(node, path, copy, move);
        http.openMove(node, socket, MOVE_MAX);
        return checked(socket, copy);
    }

    private Lines moveResponse(Node node, String path, Copy copy, String move) throws InterruptedException {
        Response response = http.sendMove(node, feed(node, path, copy).header(MOVE_HEADER, move), MOVE_MAX);
        if (response.status == 200) return checked(response, copy);
        // An unread error closes its connection, which the next attempt must not use.
        response.close();
        throw ChangewellException.connectionClosed();
    }

    /** Closes the feed and throws ChangewellException if it does not continue the copy. */
    private <T extends Lines> T checked(T feed, Copy copy) throws InterruptedException {
        try {
            check(feed, copy);
            return feed;
        } catch (RuntimeException | InterruptedException error) {
            feed.close();
            throw error;
        }
    }

    private void check(Lines feed, Copy copy) throws InterruptedException {
        String clusterId = feed.clusterId();
        String expected = copy.identity.clusterId();
        if (clusterId != null && expected != null && !clusterId.equals(expected)) {
            throw new ChangewellException("CLUSTER_CHANGED",
                "The node belongs to cluster " + clusterId + ", but the copy is from another cluster.", null);
        }
        if (!(feed instanceof Response response)) return;
        if (inherit) response.checkInherited();
        if (response.status != 200) throw response.problem();
    }

    private static Trial readTrial(Lines feed, FeedLine.TrialStart start) throws InterruptedException {
        List<String> lines = new ArrayList<>();
        while (lines.size() < start.changes()) lines.add(nextText(feed));
        return start.id() == null ? Trial.NONE : new Trial(start.id(), lines);
    }

    private static FeedLine next(Lines feed) throws InterruptedException {
        return FeedLine.parse(nextText(feed));
    }

    private static String nextText(Lines feed) throws InterruptedException {
        String line = feed.next();
        if (line == null) throw ChangewellException.connectionClosed();
        return line;
    }

    /** @param path ends with {@code since=} */
    private HttpRequest.Builder feed(Node node, String path, Copy since) {
        return feedRequest(node, path + since.revision).header("Accept", ACCEPTED_TYPES);
    }

    /**
     * If a proxy drops {@code Upgrade}, HttpClient reads the whole response before it fails. Without {@code Accept},
     * this response is a page, and the limit keeps it short.
     */
    private FeedSocket socket(Node node, String path, Copy since, String move) {
        HttpRequest.Builder request = feedRequest(node, path + since.revision + "&limit=1").header(MOVE_HEADER, move);
        return new FeedSocket(request.build(), reporter::onAnswer);
    }

    private HttpRequest.Builder feedRequest(Node node, String path) {
        HttpRequest.Builder request = request(node, path + (inherit ? "&inherit=true" : ""));
        boolean takesTrials = live.consumer != null && !live.consumer.isJob;
        if (takesTrials) request.header(ConsumerState.TRIALS_HEADER, live.consumer.announcement());
        return request;
    }

    private Response get(Node node, String path) throws InterruptedException {
        return http.send(node, request(node, path).header("Accept", ACCEPTED_TYPES));
    }

    private HttpRequest.Builder request(Node node, String path) {
        HttpRequest.Builder request = http.request(node, path);
        return live.consumer == null ? request : request.header(ConsumerState.ID_HEADER, live.consumer.id);
    }

    private Edit.Identity findTenant(Node node, String query) throws InterruptedException {
        Edit.Identity known = live.view().copy.identity;
        String ringId = rings == null ? null : rings.find(name -> getTenant(node, name, query), known == null);
        if (ringId != null) return new Edit.Identity(null, ringId, copyName);
        try (Response response = get(node, "/tenants/" + Http.escape(tenant) + query)) {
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

    private void findNodesInTime(Node node) throws InterruptedException {
        CountDownLatch learnt = new CountDownLatch(1);
        Mailbox.THREADS.execute(() -> {
            findNodes(node);
            learnt.countDown();
        });
        learnt.await(LEARN_MS_MAX, TimeUnit.MILLISECONDS);
    }

    /** Learns the addresses of the members. Nodes up to 0.4.0 do not send them in their streams. */
    private void findNodes(Node node) {
        try (Response response = get(node, "/cluster")) {
            if (response.status != 200) return;
            List<String> addresses = new ArrayList<>();
            Map<String, Object> cluster = Json.readObject(response.text());
            for (Object member : (List<?>) cluster.get("members")) {
                addresses.add((String) ((Map<?, ?>) member).get("apiAddress"));
            }
            http.nodes.learn(node, (String) cluster.get("clusterId"), addresses);
        } catch (RuntimeException error) {
            // The next connection tries it again.
        } catch (InterruptedException closed) {
            Thread.currentThread().interrupt();
        }
    }
}
