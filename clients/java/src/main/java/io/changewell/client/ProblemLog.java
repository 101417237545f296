package io.changewell.client;

import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;

/** Logs the start and the end of each problem that a program could miss, because its reads still work. */
final class ProblemLog {
    /** A shorter outage is the restart of a node, or the change to another one. */
    private static final Executor AFTER_OUTAGE =
        CompletableFuture.delayedExecutor(10, TimeUnit.SECONDS, Mailbox.THREADS);

    private final String subject;
    private Status status;
    /** Identifies the present outage for its timer, or is null. */
    private Object outage;
    /** The last logged problem since the replica was current, or null. */
    private String logged;
    private boolean hasStorageProblem;
    private boolean hasUsedLearntNode;

    ProblemLog(String tenant) {
        subject = "The replica of tenant " + Json.quote(tenant);
    }

    static void warn(String message) {
        // The messages of nodes and validators can contain line breaks.
        System.getLogger("io.changewell.client").log(System.Logger.Level.WARNING, message.replaceAll("\\p{Cc}", " "));
    }

    synchronized void update(Status next) {
        status = next;
        if (hasStorageProblem != (next.storageProblem() != null)) {
            hasStorageProblem = !hasStorageProblem;
            warn(subject + (hasStorageProblem
                ? " may not start during an outage. " + next.storageProblem() : " is saved again."));
        }
        if (next.state() == Status.State.CURRENT && logged != null) {
            logged = null;
            warn(subject + " is current again.");
        }
        ChangewellException problem = next.problem();
        // Before the first copy, opening fails with the problem.
        if (next.state() != Status.State.STALE && next.state() != Status.State.GONE) outage = null;
        else if (problem != null && (problem.isRejection() || problem.code().equals("REJECTED"))) logProblem();
        else if (outage == null) {
            Object started = outage = new Object();
            AFTER_OUTAGE.execute(() -> logOutage(started));
        }
    }

    /** A node has sent a state. The replica stays stale while a slow validator checks it, but that is no outage. */
    synchronized void noteResponse() {
        outage = null;
    }

    synchronized void noteLearntNode(Node node) {
        if (hasUsedLearntNode) return;
        hasUsedLearntNode = true;
        warn(subject + " uses the member at " + node + ", because no configured URL works. "
            + "If the nodes were replaced, update the URLs before the next start.");
    }

    void noteLeftTrial() {
        warn(subject + " leaves a trial, because the program is not ready and no node responds.");
    }

    /** Logs an outage at once, because a short program can end before the timer. */
    synchronized void flush() {
        if (outage != null && status.problem() != null) logOutage(outage);
    }

    private synchronized void logOutage(Object started) {
        boolean isDenied = logged != null && !logged.startsWith("REJECTED");
        if (outage == started && !isDenied) logProblem();
    }

    private void logProblem() {
        ChangewellException problem = Objects.requireNonNullElseGet(status.problem(),
            () -> new ChangewellException("UNREACHABLE", "No node has responded.", null));
        // Each write repeats a rejection with a new revision, but with the same reason.
        String kind = problem.code().equals("REJECTED") ? "REJECTED " + problem.getCause() : problem.code();
        if (Objects.equals(kind, logged)) return;
        logged = kind;
        warn(subject + " is not current. " + problem.getMessage());
    }
}
