package io.changewell.client;

import io.changewell.client.LockQueue.Contenders;
import io.changewell.client.LockQueue.Place;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/** Ends the lease of a holder whose key is not in its place. Outages need no handling, because they end the lease. */
final class LockWatcher {
    /** A holder checks its key at this interval, or with each renewal if that is sooner. */
    private static final long CHECK_MS_MAX = 5000;
    private static final long FIND_MS_MAX = 2000;
    /** The time for a holder to stop its work after its key is gone. A long lease must not block the next holder. */
    private static final long STOP_MS_MAX = 15_000;

    private final LockQueue queue;
    private final Lease lease;
    private final Place own;
    private final LockLoss loss;
    /** The current wait for a change. */
    private volatile CompletableFuture<Map<String, Object>> feed = new CompletableFuture<>();

    /** @param queue has the name of the tenant, not its id */
    LockWatcher(LockQueue queue, Lease lease, Place own) {
        this.queue = queue;
        this.lease = lease;
        this.own = own;
        loss = new LockLoss(queue, lease, own);
    }

    /** Returns when the lock has ended. */
    void run(long revision) {
        lease.lost().thenRun(() -> feed.complete(null));
        checkLater();
        while (lease.isHeld()) {
            CompletableFuture<Map<String, Object>> next = queue.changeOf(own, revision);
            feed = next;
            if (!lease.isHeld()) next.complete(null);
            Map<String, Object> change = next.join();
            String cause = change == null ? null : loss.by(change);
            if (cause != null) lose(cause);
            long checked = check(revision);
            revision = change == null ? checked : (Long) change.get("revision");
        }
    }

    /** The feed does not report the rename of an ancestor. */
    private void checkLater() {
        long intervalMs = Math.min(CHECK_MS_MAX, lease.ttlMs / 3);
        CompletableFuture.delayedExecutor(intervalMs, TimeUnit.MILLISECONDS, Mailbox.THREADS).execute(() -> {
            check(0);
            if (lease.isHeld()) checkLater();
        });
    }

    /** Ends the lock if its key is not in its place. Returns a revision at which it was, by default {@code known}. */
    private long check(long known) {
        if (!lease.isHeld()) return known;
        try {
            Contenders found = queue.list(own.key()).join();
            if (found.places().contains(own)) return found.revision();
        } catch (RuntimeException error) {
            ChangewellException problem = ChangewellException.of(error);
            lease.note(problem);
            // After other errors, the lock lasts as long as the renewals succeed.
            if (!problem.code().matches("(TENANT|COLLECTION)_NOT_FOUND")) return known;
        }
        CompletableFuture<String> cause = Retries.call(queue.client().http.nodes, loss::find);
        lose(cause.completeOnTimeout(loss.unknown(), FIND_MS_MAX, TimeUnit.MILLISECONDS)
            .exceptionally(error -> loss.unknown()).join());
        return known;
    }

    private void lose(String message) {
        // After a pause, this call ends the lease with the earlier cause.
        if (!lease.isHeld()) return;
        lease.end(new ChangewellException("LOCK_LOST", message, null));
        CompletableFuture.delayedExecutor(STOP_MS_MAX, TimeUnit.MILLISECONDS, Mailbox.THREADS).execute(lease::revoke);
    }
}
