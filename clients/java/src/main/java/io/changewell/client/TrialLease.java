package io.changewell.client;

import java.util.concurrent.TimeUnit;

/**
 * Ends a trial that fails while no node can withdraw it. See docs/internals/trial-protocol.md. Its lock keeps the
 * follower waiting while the replica leaves a trial.
 */
final class TrialLease {
    private static final long LOST_NS = TimeUnit.SECONDS.toNanos(10);
    /** A stream that has ended in silence was lost since its first missing heartbeat. */
    private static final long SILENT_NS = TimeUnit.SECONDS.toNanos(25);
    private static final long RECOVERY_NS = TimeUnit.SECONDS.toNanos(30);
    private static final String REASON =
        "The instance was not ready and reached no node. It has recovered without the trial.";

    /** The rejection of a trial that the replica has left. */
    record Rejected(long revision, String trialId, String reason, boolean isCutOff) {}

    private enum Phase { CONNECTED, LOST, EXPIRED }

    private final LiveCopy live;
    private Phase phase = Phase.EXPIRED;
    private long contactAt;
    private long expiresAt;
    /** The last copy with the trial that the program does not get, or null. */
    private Copy left;
    private long leftAt;

    TrialLease(LiveCopy live) {
        this.live = live;
    }

    /** Must be called for each state from a node. Returns the trial that the program may get. */
    synchronized Trial renew(long revision, Trial sent) {
        phase = Phase.CONNECTED;
        contactAt = System.nanoTime();
        if (left == null) return sent;
        if (left.trial.id.equals(sent.id) && left.revision <= revision) return Trial.NONE;
        left = null;
        live.consumer.leftTrial = null;
        return sent;
    }

    synchronized void loseContact() {
        if (phase != Phase.CONNECTED) return;
        phase = Phase.LOST;
        long now = System.nanoTime();
        expiresAt = now + Math.min(LOST_NS, SILENT_NS - (now - contactAt));
    }

    /** Must be called after each result of the probe. Returns true if there is a new rejection. */
    synchronized boolean check(Readiness.State state) {
        if (left != null) return live.consumer.leftTrial == null && checkRecovery(state);
        Copy copy = live.view().copy;
        boolean hasExpired = phase == Phase.LOST && System.nanoTime() - expiresAt >= 0;
        if (hasExpired && state == Readiness.State.UNREADY && copy.trial != Trial.NONE) {
            phase = Phase.EXPIRED;
            if (live.leaveTrial(copy)) left = copy;
            leftAt = System.nanoTime();
        }
        return false;
    }

    private boolean checkRecovery(Readiness.State state) {
        if (state == Readiness.State.READY && live.consumer.hasPassedWith(left.revision)) {
            live.consumer.leftTrial = new Rejected(left.revision, left.trial.id, REASON, true);
            return true;
        }
        if (state == Readiness.State.UNREADY && System.nanoTime() - leftAt >= RECOVERY_NS) left = null;
        return false;
    }
}
