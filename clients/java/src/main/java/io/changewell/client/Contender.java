package io.changewell.client;

import io.changewell.client.LockQueue.Contenders;
import io.changewell.client.LockQueue.Place;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/** Waits for a lock. */
final class Contender {
    /** No feed reports the end of a lease without keys, so a waiter asks at this interval. */
    private static final long POLL_MS = 500;
    /** A waiter reads the queue again after this many times of its lease, in case it follows a renamed tenant. */
    private static final long REREAD_TTLS = 4;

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
    /** The name of the tenant, also if the program uses the id. */
    private String tenantName;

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
            if (position < 0) throw lostPlace();
            revision = all.revision();
            if (position == 0 && haveOthersEnded()) return true;
            if (!waits) return false;
            if (position == 0) await(new CompletableFuture<>().completeOnTimeout(null, POLL_MS, TimeUnit.MILLISECONDS));
            else {
                Place previous = all.places().get(position - 1);
                long limitMs = REREAD_TTLS * lease.ttlMs;
                await(queue.changeOf(previous, revision).completeOnTimeout(null, limitMs, TimeUnit.MILLISECONDS));
            }
        }
    }

    /** An earlier holder whose key was deleted or renamed away may still be working. */
    private boolean haveOthersEnded() {
        Lease.State state = await(Retries.call(queue.client().http.nodes, lease::read));
        tenantName = state.tenant();
        boolean usesId = queue.tenant().matches("\\d+");
        String asked = usesId ? state.joinedTenant() : queue.tenant();
        if (tenantName == null || asked != null && !asked.equals(tenantName)) throw lostPlace();
        return !state.hasToWait();
    }

    private void hold() {
        LockQueue named = new LockQueue(queue.client(), tenantName, queue.collection(), queue.name());
        FencedLock lock = new FencedLock(named, lease, own.revision());
        // On another thread, because the application can add its whole task to the future.
        Mailbox.THREADS.execute(() -> {
            if (!result.complete(lock)) lease.revoke();
        });
        new LockWatcher(named, lease, own).run(revision);
    }

    /** Throws if the step fails, if the lease is lost, or if the caller leaves the queue. */
    private <T> T await(CompletableFuture<T> step) {
        CompletableFuture.anyOf(step, stopped).handle((value, error) -> null).join();
        step.cancel(false);
        if (!lease.isHeld()) throw lease.lost().join();
        return step.join();
    }

    /** Ends the lease, so that the contender joins the queue again. */
    private ChangewellException lostPlace() {
        ChangewellException error = new ChangewellException("LOCK_LOST",
            "The key " + own.key() + " has left the queue before it got the lock.", null);
        lease.end(error);
        return error;
    }
}
