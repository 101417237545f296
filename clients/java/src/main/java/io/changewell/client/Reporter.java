package io.changewell.client;

import io.changewell.client.ConsumerState.Ending;
import io.changewell.client.ConsumerState.Report;
import java.net.http.HttpRequest.BodyPublishers;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/** Sends the reports of a consumer, one at a time, while a node confirms the copy. Ignores all errors. */
final class Reporter {
    private static final long GAP_MS = 250;
    private static final long INTERVAL_MS_MAX = 3_600_000;
    private static final long FIRST_RETRY_MS = 1000;
    private static final long RETRY_MS_MAX = 30_000;
    /** A node without the route may be upgraded later. */
    private static final long UNSUPPORTED_MS = 600_000;
    /** Behind a load balancer, a node of 0.5.0 can be upgraded while the stream stays open. */
    private static final long OLDER_NODE_MS = 60_000;
    private static final long CLOSE_MS_MAX = 500;
    /** A writer may be waiting for the report of a failure. */
    private static final long FAIL_MS_MAX = 3000;
    static final ScheduledThreadPoolExecutor TIMERS =
        new ScheduledThreadPoolExecutor(1, task -> Mailbox.daemon(task, "changewell-timer"));

    static {
        TIMERS.setRemoveOnCancelPolicy(true);
        TIMERS.setKeepAliveTime(10, TimeUnit.SECONDS);
        TIMERS.allowCoreThreadTimeOut(true);
    }

    /** The state that a report describes. The rejection is null if the copy is the visible one. */
    private record Subject(Copy copy, Rejection rejection, Rejection trialRejection) {}

    /** A WebSocket takes only the reports for the tenant of its stream. */
    private record Outlet(FeedSocket socket, String tenantId) {}

    private final Http http;
    private final LiveCopy live;
    private final RequestReader counters;
    private Future<?> timer = CompletableFuture.completedFuture(null);
    /** The last request. */
    private CompletableFuture<Void> request = CompletableFuture.completedFuture(null);
    /** Null unless the stream is a WebSocket. */
    private volatile Outlet outlet;
    private boolean isSending;
    private boolean isDue;
    private boolean isClosing;
    /** True after the goodbye of the shutdown hook. The program can still report a failure. */
    private boolean hasLeft;
    /** The last report, or null. */
    private CompletableFuture<Void> last;
    /** True if the open request belongs to an earlier connection. */
    private boolean isOutdated;
    /** The thread of the open request, or null. */
    private Thread sender;
    private boolean hasExitHook;
    private volatile boolean isSupported = true;
    private int failures;
    private long intervalMs = 30_000;
    /** The earliest time of the next request. */
    private long notBeforeMs = nowMs();
    /** Until this time, reports have no counters, because a node has refused a request with them. */
    private volatile long omitUntilMs = nowMs();

    Reporter(Http http, LiveCopy live, RequestReader counters) {
        this.http = http;
        this.live = live;
        this.counters = counters;
    }

    /** Sends a report as soon as the rate allows. */
    synchronized void request() {
        if (isDue || live.consumer == null) return;
        isDue = true;
        if (!isSending) schedule();
    }

    /** Delays reports until the next restart, or for this time. They would otherwise open a second connection. */
    synchronized void hold(Duration timeout) {
        if (live.consumer == null || isClosing) return;
        // The program can end before the first report.
        addExitHook();
        notBeforeMs = nowMs() + timeout.toMillis();
        if (!isSending) schedule();
    }

    /**
     * Reports at once on a new connection. The delays and the open request belong to the earlier one.
     *
     * @param socket null if the stream is not a WebSocket
     */
    synchronized void restart(FeedSocket socket, String tenantId) {
        if (live.consumer == null || isClosing) return;
        outlet = socket == null ? null : new Outlet(socket, tenantId);
        failures = 0;
        notBeforeMs = nowMs();
        omitUntilMs = nowMs();
        isDue = true;
        isOutdated = isSending;
        if (sender != null) sender.interrupt();
        if (!isSending) schedule();
    }

    /** Handles an answer on a WebSocket. */
    synchronized void onAnswer(FeedSocket.Answer answer) {
        setInterval(answer.reportSeconds());
        if (answer.needsReport()) isDue = true;
        if (!isSending) schedule();
    }

    /** Closes a stream. A WebSocket stays open while a goodbye waits for its answer. */
    synchronized void release(Lines stream) {
        if (last != null && stream instanceof FeedSocket) last.thenRun(stream::close);
        else stream.close();
    }

    /** Says goodbye while the JVM ends. */
    synchronized CompletableFuture<Void> leave() {
        boolean wasClosing = isClosing;
        CompletableFuture<Void> goodbye = close(Ending.STOPPED);
        hasLeft = !wasClosing;
        return goodbye;
    }

    /**
     * Reports that the consumer has stopped. Must be called before the copy is closed.
     *
     * @return a future that completes after the report, or soon if the node is slow
     */
    synchronized CompletableFuture<Void> close(Ending ending) {
        boolean hasFailed = ending == Ending.FAILED;
        if (isClosing && !(hasLeft && hasFailed)) return last;
        // After a crash, nodes must see a lost process, also if a shutdown hook of the program closes the replica.
        Subject subject = !hasFailed && mayHaveCrashed() ? null : subject();
        isClosing = true;
        hasLeft = false;
        timer.cancel(false);
        counters.stop();
        ExitHook.remove(this);
        last = CompletableFuture.completedFuture(null);
        if (subject == null) return last;
        // An earlier report that arrives later would revive the consumer.
        request = request.thenRunAsync(() -> {
            // A node of 0.2.0 refuses the member "failed". It lists the consumer as rejecting instead.
            if (isSupported && !send(subject, ending) && hasFailed) send(subject, Ending.STOPPED);
        }, Mailbox.THREADS).exceptionally(error -> null);
        last = request.copy().completeOnTimeout(null, hasFailed ? FAIL_MS_MAX : CLOSE_MS_MAX, TimeUnit.MILLISECONDS);
        return last;
    }

    /** The goodbye of a job means a success, but the code of {@code System.exit} is unknown. */
    private boolean mayHaveCrashed() {
        boolean isJob = live.consumer != null && live.consumer.isJob;
        return ExitHook.hasCrashed() || (isJob && ExitHook.hasCalledExit());
    }

    /** Returns null if there is nothing to report. */
    private Subject subject() {
        if (live.consumer == null) return null;
        Rejection rejection = live.rejection;
        if (rejection != null) return new Subject(rejection.copy(), rejection, null);
        Copy copy = live.view().copy;
        boolean isCurrent = live.status().state() == Status.State.CURRENT && copy.identity != null;
        return isCurrent ? new Subject(copy, null, live.trialRejection) : null;
    }

    private void schedule() {
        if (isClosing) return;
        timer.cancel(false);
        // Reports that arrive together, at a full second, cost a node less.
        long periodicMs = intervalMs - System.currentTimeMillis() % 1000;
        long delayMs = Math.max(isDue ? 0 : periodicMs, notBeforeMs - nowMs());
        timer = TIMERS.schedule(this::report, delayMs, TimeUnit.MILLISECONDS);
    }

    private synchronized void report() {
        // A timer that has already started cannot be cancelled.
        if (isSending || isClosing) return;
        isDue = false;
        Subject subject = subject();
        if (subject == null) return;
        isSending = true;
        notBeforeMs = nowMs() + GAP_MS;
        addExitHook();
        request = CompletableFuture.runAsync(() -> {
            synchronized (this) {
                sender = Thread.currentThread();
            }
            send(subject, Ending.NONE);
        }, Mailbox.THREADS);
    }

    private void addExitHook() {
        if (!hasExitHook) ExitHook.add(this);
        hasExitHook = true;
    }

    /** Returns false if the report has failed. */
    private boolean send(Subject subject, Ending ending) {
        String tenantId = subject.copy.identity.tenantId();
        String path = "/tenants/" + Http.escape(tenantId) + "/consumers";
        Report report = live.consumer.report(subject.copy.revision, subject.rejection, subject.trialRejection, ending);
        try {
            String counts = ending == Ending.NONE && takesCounters() ? counters.read() : "";
            succeeded(sendOnSocket(tenantId, report, counts, ending) ? 0 : postWithCounts(path, report, counts));
            return true;
        } catch (RuntimeException | InterruptedException error) {
            failed(ChangewellException.of(error));
            return false;
        }
    }

    private boolean takesCounters() {
        Outlet to = outlet;
        return (to == null || !to.socket.isOlder) && nowMs() >= omitUntilMs;
    }

    /** Returns false if the report needs a request. */
    private boolean sendOnSocket(String tenantId, Report report, String counts, Ending ending)
            throws InterruptedException {
        // Nodes of 0.5.0 refuse this member, and only a request shows which report they refuse.
        if (report.isCutOff()) return false;
        Outlet to = outlet;
        if (to == null || !to.tenantId.equals(tenantId)) return false;
        // With a new token, the consumer stays listed when the token of its stream is revoked.
        if (http.tokenNewerThan(to.socket.request) != null) return false;
        return ending == Ending.NONE ? to.socket.send(report.jsonWith(counts)) : to.socket.sendGoodbye(report.json());
    }

    private double postWithCounts(String path, Report report, String counts) throws InterruptedException {
        try {
            if (!counts.isEmpty()) return post(path, report.jsonWith(counts));
        } catch (ChangewellException problem) {
            if (problem.status() != 400) throw problem;
            omitUntilMs = nowMs() + OLDER_NODE_MS;
        }
        return postWithFallback(path, report);
    }

    /** The next report has all members again, because it can reach a newer node. */
    private double postWithFallback(String path, Report report) throws InterruptedException {
        try {
            return post(path, report.json());
        } catch (ChangewellException problem) {
            if (problem.status() == 400 && report.isCutOff()) return postWithFallback(path, report.withoutCutOff());
            if (problem.status() != 400 || report.json().equals(report.forOlderNodes())) throw problem;
            return post(path, report.forOlderNodes());
        }
    }

    /** Returns the interval that the node asks for in seconds, or 0. */
    private double post(String path, String json) throws InterruptedException {
        Node node = http.nodes.current();
        try (Response response = http.sendShort(node, http.request(node, path)
                .header(ConsumerState.ID_HEADER, live.consumer.id)
                .header("Content-Type", "application/json").POST(BodyPublishers.ofByteArray(Json.encode(json))))) {
            if (response.status >= 300) throw response.problem();
            Object interval = Json.readObject(response.text()).get("reportSeconds");
            return interval instanceof Number seconds ? seconds.doubleValue() : 0;
        }
    }

    private void setInterval(double reportSeconds) {
        if (reportSeconds > 0) intervalMs = (long) Math.min(INTERVAL_MS_MAX, reportSeconds * 1000);
    }

    private synchronized void succeeded(double reportSeconds) {
        setInterval(reportSeconds);
        isSupported = true;
        failures = 0;
        endRequest();
    }

    private synchronized void failed(ChangewellException problem) {
        isSupported = !problem.code().equals("ROUTE_NOT_FOUND") && problem.status() != 405;
        long retryMs = Math.min(Math.min(intervalMs, RETRY_MS_MAX), FIRST_RETRY_MS << Math.min(failures++, 20));
        notBeforeMs = nowMs() + (isSupported ? Math.max(problem.retryAfterMs(), retryMs) : UNSUPPORTED_MS);
        isDue = true;
        endRequest();
    }

    private void endRequest() {
        if (isOutdated) notBeforeMs = nowMs();
        isOutdated = false;
        isSending = false;
        sender = null;
        schedule();
    }

    private static long nowMs() {
        return TimeUnit.NANOSECONDS.toMillis(System.nanoTime());
    }
}
