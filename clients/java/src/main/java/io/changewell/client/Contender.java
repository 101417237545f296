package io.changewell.client;

import io.changewell.client.LockQueue.Contenders;
import io.changewell.client.LockQueue.Place;
import java.util.concurrent.CompletableFuture;

/** Waits for a lock, and then watches the key of the holder until the lock ends. */
final class Contender {
    private final LockQueue queue;
    private final LockOptions options;
    private final boolean waits;
    /** The caller can complete this future to leave the queue. */
    private final CompletableFuture<FencedLock> result = new CompletableFuture<>();
    /** False until the first key exists. Before that, a failure is probably a mistake in the configuration. */
    private boolean hasJoined;
    private Lease lease;
    /** Ends the current step early. */
    private CompletableFuture<?> stopped;
    private Place own;
    /** The revision of the last list. */
    private long revision;

    private Contender(LockQueue queue, LockOptions options, boolean waits) {
        this.queue = queue;
        this.options = options;
        this.waits = waits;
    }

    /** @param waits if false, the result is null if another contender is first */
    static CompletableFuture<FencedLock> start(LockQueue queue, LockOptions options, boolean waits) {
        Contender contender = new Contender(queue, options, waits);
        Mailbox.daemon(contender::run, "changewell-lock").start();
        return contender.result;
    }

    private void run() {
        while (!result.isDone()) {
            lease = null;
            try {
                join();
                if (awaitTurn()) hold();
                else {
                    lease.close();
                    result.complete(null);
                }
                return;
            } catch (RuntimeException error) {
                ChangewellException problem = ChangewellException.of(error);
                boolean isLost = lease != null && (!lease.isHeld() || problem.code().equals("LEASE_NOT_FOUND"));
                // A waiter that has lost its place joins the queue again.
                boolean continues = isLost || waits && hasJoined && problem.isTemporary();
                if (lease != null) lease.close();
                if (!continues) result.completeExceptionally(problem);
            }
        }
    }

    private void join() {
        Client client = queue.client();
        String value = options.value != null ? options.value
            : "{\"host\":" + Json.quote(ConsumerState.Host.NAME) + ",\"pid\":" + ProcessHandle.current().pid() + "}";
        lease = client.lease(options.ttl).join();
        stopped = CompletableFuture.anyOf(lease.lost(), result);
        String key = queue.keyOf(lease);
        WriteOptions create = WriteOptions.DEFAULT.ifRevision(0);
        Expiry expiry = Expiry.with(lease.id());
        own = new Place(key, await(client.put(queue.tenant(), queue.collection(), key, value, create, expiry)));
        hasJoined = true;
    }

    /** Follows only the key directly before the own key, so that a release wakes only one waiter. */
    private boolean awaitTurn() {
        while (true) {
            Contenders all = await(queue.list());
            int position = all.places().indexOf(own);
            if (position < 0) {
                lease.end(keyLost());
                throw keyLost();
            }
            revision = all.revision();
            if (position == 0 || !waits) return position == 0;
            await(queue.changeOf(all.places().get(position - 1), revision));
        }
    }

    private void hold() {
        FencedLock lock = new FencedLock(queue, lease, own.revision());
        // On another thread, because the application can add its whole task to the future.
        Mailbox.THREADS.execute(() -> {
            if (!result.complete(lock)) lease.revoke();
        });
        stopped = lease.lost();
        while (lease.isHeld()) {
            try {
                if (await(queue.changeOf(own, revision))) break;
                Contenders all = await(queue.list());
                if (!all.places().contains(own)) break;
                revision = all.revision();
            } catch (RuntimeException error) {
                // After other errors, the lock lasts as long as the renewals succeed.
                if (ChangewellException.of(error).code().matches("(TENANT|COLLECTION)_NOT_FOUND")) break;
            }
        }
        lease.end(keyLost());
    }

    /** Throws if the step fails, if the lease is lost, or if the caller leaves the queue. */
    private <T> T await(CompletableFuture<T> step) {
        CompletableFuture.anyOf(step, stopped).handle((value, error) -> null).join();
        step.cancel(false);
        if (!lease.isHeld()) throw lease.lost().join();
        return step.join();
    }

    private ChangewellException keyLost() {
        return new ChangewellException("LOCK_LOST",
            "Lock key \"" + own.key() + "\" was deleted or overwritten, or its tenant was renamed. "
                + "Stop the work that depends on it.", null);
    }
}
