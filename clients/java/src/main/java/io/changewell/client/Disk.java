package io.changewell.client;

import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/** Stores copies on another thread, so that a slow disk does not delay the changes in memory. */
final class Disk {
    private static final long CLOSE_SECONDS_MAX = 5;
    private static final Executor BEFORE_CHECK =
        CompletableFuture.delayedExecutor(2, TimeUnit.SECONDS, Mailbox.THREADS);

    private final ReplicaFile file;
    /** If the disk is slow, only the newest copy is stored. */
    private final Mailbox<Blocks.Saved> mailbox;
    private final CountDownLatch isClosed = new CountDownLatch(1);
    /** Without this hook, a program that ends soon after its start would never store a copy. */
    private final Thread shutdownHook = new Thread(this::close);
    private Blocks.Saved newest;

    /** @param onProblem receives the reason why the copy cannot be stored, or null when it can be stored again */
    Disk(Path folder, String tenant, Consumer<String> onProblem) {
        file = new ReplicaFile(folder, tenant, onProblem, System::nanoTime);
        mailbox = new Mailbox<>(1, (older, newer) -> newer, this::write, this::writeLast);
        mailbox.request(Long.MAX_VALUE);
    }

    /** Returns the stored copy, or null. Call this method before the others. */
    Blocks.Saved read() {
        setShutdownHook(true);
        BEFORE_CHECK.execute(this::check);
        return file.read();
    }

    /** Stores the copy soon. */
    void save(Copy copy, long confirmedAt) {
        mailbox.add(new Blocks.Saved(copy, confirmedAt));
    }

    /** Stores the newest copy, and waits for this for a few seconds. */
    void close() {
        mailbox.end();
        try {
            isClosed.await(CLOSE_SECONDS_MAX, TimeUnit.SECONDS);
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
        }
    }

    private synchronized void check() {
        if (isClosed.getCount() == 0) return;
        if (newest != null) file.check();
        BEFORE_CHECK.execute(this::check);
    }

    private synchronized void write(Blocks.Saved copy) {
        newest = copy;
        file.write(copy, false);
    }

    private synchronized void writeLast() {
        if (newest != null) file.write(newest, true);
        file.close();
        setShutdownHook(false);
        isClosed.countDown();
    }

    private void setShutdownHook(boolean isActive) {
        try {
            if (isActive) Runtime.getRuntime().addShutdownHook(shutdownHook);
            else Runtime.getRuntime().removeShutdownHook(shutdownHook);
        } catch (IllegalStateException shuttingDown) {
            // The JVM has already started its hooks.
        }
    }
}
