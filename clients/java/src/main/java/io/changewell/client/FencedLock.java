package io.changewell.client;

import java.util.concurrent.CompletableFuture;

/**
 * A lock that this program has acquired. If the program loses contact with the cluster, it learns of the loss before
 * another contender gets the lock: see {@link Lease}. A program can pause directly after any check, so protect writes
 * with {@link #condition()} or {@link #token()}.
 */
public final class FencedLock implements AutoCloseable {
    private final LockQueue queue;
    private final Lease lease;
    private final long token;

    FencedLock(LockQueue queue, Lease lease, long token) {
        this.queue = queue;
        this.lease = lease;
        this.token = token;
    }

    /**
     * Returns the fencing token. Another system can use it to reject the requests of earlier holders.
     *
     * @return the revision of the key; each holder has a higher token than the previous one
     */
    public long token() {
        return token;
    }

    /**
     * Returns the key of this holder.
     *
     * @return the name of the lock, a slash and the id of the lease
     */
    public String key() {
        return queue.keyOf(lease);
    }

    /**
     * Returns a comparison that is true only until the server ends this lock.
     *
     * @return the JSON text of an element of {@code compare} in a {@link Client#transaction(String) transaction}
     */
    public String condition() {
        return "{\"tenant\":" + Json.quote(queue.tenant()) + ",\"collection\":" + Json.quote(queue.collection())
            + ",\"key\":" + Json.quote(key()) + ",\"revision\":" + token + "}";
    }

    /**
     * Returns whether this program holds the lock. This method reads the clocks, and sends no request.
     *
     * @return false if the lock was released or may be lost
     */
    public boolean isHeld() {
        return lease.isHeld();
    }

    /**
     * Reports the end of the lock.
     *
     * @return a future that completes with the reason: {@code LOCK_LOST} if the key was deleted or overwritten, or its
     *     tenant was renamed, or a reason of {@link Lease#lost()}. The message names the cause.
     */
    public CompletableFuture<ChangewellException> lost() {
        return lease.lost();
    }

    /**
     * Releases the lock. Also call this after a loss, when the work has stopped, so that the next contender continues
     * at once.
     *
     * @return a future that completes when the next contender can get the lock
     */
    public CompletableFuture<Void> release() {
        return lease.revoke();
    }

    /** Releases the lock, and waits up to five seconds for this. If no node responds, the lock ends after its time. */
    @Override
    public void close() {
        lease.close();
    }
}
