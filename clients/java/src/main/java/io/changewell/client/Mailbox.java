package io.changewell.client;

import java.util.ArrayDeque;
import java.util.Deque;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.BinaryOperator;
import java.util.function.Consumer;

/**
 * Delivers items to one receiver, one at a time and on another thread, so that a slow receiver does not delay others.
 * If too many items wait, the newest ones are merged.
 */
final class Mailbox<T> {
    private static final String WORKER = "changewell-worker";
    /** Daemon threads, so that a program can end without closing its replicas. Idle threads end after ten seconds. */
    static final Executor THREADS = new ThreadPoolExecutor(0, Integer.MAX_VALUE, 10, TimeUnit.SECONDS,
        new SynchronousQueue<>(), task -> daemon(task, WORKER));

    private final Consumer<T> receiver;
    private final BinaryOperator<T> merge;
    private final int capacity;
    private final Deque<T> waiting = new ArrayDeque<>();
    private long demand;
    /** Incomplete while a thread delivers items. */
    private CompletableFuture<Void> idle = CompletableFuture.completedFuture(null);
    private boolean hasEnded;
    /** Called after the last item. Null if this is not necessary, or if it has been called. */
    private Runnable onEnd;

    Mailbox(int capacity, BinaryOperator<T> merge, Consumer<T> receiver, Runnable onEnd) {
        this.capacity = capacity;
        this.merge = merge;
        this.receiver = receiver;
        this.onEnd = onEnd;
    }

    static Thread daemon(Runnable task, String name) {
        Thread thread = new Thread(task, name);
        thread.setDaemon(true);
        return thread;
    }

    /** Returns true if the caller can be a receiver, which must not wait for itself. */
    static boolean isWorker() {
        return Thread.currentThread().getName().equals(WORKER);
    }

    /** Completes when the receiver has finished all items that it has requested. */
    synchronized CompletableFuture<Void> idle() {
        return idle;
    }

    /** Allows the delivery of more items. */
    synchronized void request(long count) {
        demand = demand + count < 0 ? Long.MAX_VALUE : demand + count;
        start();
    }

    synchronized void add(T item) {
        if (hasEnded) return;
        waiting.add(waiting.size() < capacity ? item : merge.apply(waiting.pollLast(), item));
        start();
    }

    /** Accepts no more items. The receiver still gets those that it has requested. */
    synchronized void end() {
        hasEnded = true;
        start();
    }

    /** Drops all items. */
    synchronized void cancel() {
        hasEnded = true;
        onEnd = null;
        waiting.clear();
    }

    private void start() {
        if (!idle.isDone()) return;
        idle = new CompletableFuture<>();
        THREADS.execute(this::deliver);
    }

    private void deliver() {
        while (true) {
            Runnable next = next();
            if (next == null) return;
            try {
                next.run();
            } catch (Throwable error) {
                // A receiver that fails must also get the next item.
                System.getLogger("io.changewell.client").log(System.Logger.Level.WARNING, "a listener failed", error);
            }
        }
    }

    private synchronized Runnable next() {
        T item = demand > 0 ? waiting.poll() : null;
        if (item != null) {
            demand--;
            return () -> receiver.accept(item);
        }
        Runnable last = hasEnded ? onEnd : null;
        if (last == null) idle.complete(null);
        else onEnd = null;
        return last;
    }
}
