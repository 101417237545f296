package io.changewell.client;

import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;

/** Calls the readiness probe of a program, one call at a time. See docs/internals/readiness.md. */
final class Prober {
    private static final long CALL_MS_MAX = 5000;
    private static final String NO_RESULT = "No result within 5 seconds";
    private static final long READY_GAP_SECONDS = 2;
    private static final long FAILING_GAP_SECONDS = 1;

    private final Callable<Boolean> probe;
    private final long timeoutNs;
    private final LiveCopy live;
    private final Reporter reporter;
    /** The calls inherit the context class loader of the thread that opens the replica. */
    private final Thread thread = Mailbox.daemon(this::run, "changewell-prober");
    private final Semaphore wakeUps = new Semaphore(0);
    /** Ends the state {@code STARTING}. */
    private Future<?> timeout = CompletableFuture.completedFuture(null);
    private Readiness readiness = Readiness.STARTING;

    Prober(ReplicaBuilder options, LiveCopy live, Reporter reporter) {
        probe = options.probe;
        timeoutNs = TimeUnit.NANOSECONDS.convert(options.readyTimeout);
        this.live = live;
        this.reporter = reporter;
    }

    void start() {
        thread.start();
    }

    /** Must be called when the program may have applied a change. Takes no lock. */
    void wake() {
        if (wakeUps.availablePermits() == 0) wakeUps.release();
    }

    /** Must be called after the copy is closed. */
    void stop() {
        thread.interrupt();
    }

    private void run() {
        startTimeout();
        try {
            while (!live.isClosed()) {
                call();
                pause();
            }
        } catch (InterruptedException closed) {
            // The replica is closed.
        } finally {
            timeout.cancel(false);
        }
    }

    private void call() throws InterruptedException {
        boolean isAfterChange = live.startProbe();
        AtomicReference<String> failure = new AtomicReference<>("The probe has failed");
        Thread caller = Mailbox.daemon(() -> failure.set(findFailure()), "changewell-probe");
        caller.start();
        try {
            caller.join(CALL_MS_MAX);
            record(caller.isAlive() ? NO_RESULT : failure.get(), isAfterChange);
            caller.interrupt();
            // A call that ignores the interrupt fails once in each interval, and its result does not count.
            for (caller.join(CALL_MS_MAX); caller.isAlive(); caller.join(CALL_MS_MAX)) record(NO_RESULT, false);
        } finally {
            caller.interrupt();
        }
    }

    /** Returns null if the probe passes. */
    private String findFailure() {
        try {
            return Boolean.TRUE.equals(probe.call()) ? null : "The probe returned false";
        } catch (Exception | Error error) {
            return Rejection.reasonOf(error);
        }
    }

    private void pause() throws InterruptedException {
        long endNs = System.nanoTime() + TimeUnit.SECONDS.toNanos(isReady() ? READY_GAP_SECONDS : FAILING_GAP_SECONDS);
        while (!live.needsProbe()) {
            long restNs = endNs - System.nanoTime();
            if (restNs <= 0 || !wakeUps.tryAcquire(restNs, TimeUnit.NANOSECONDS)) return;
        }
    }

    private synchronized boolean isReady() {
        return readiness.state() == Readiness.State.READY;
    }

    /** @param failure null after a pass */
    private void record(String failure, boolean isAfterChange) {
        boolean hasPassed = failure == null;
        Readiness.State state;
        synchronized (this) {
            update(hasPassed ? Readiness.READY : readiness.afterFailure(failure, isAfterChange), hasPassed);
            state = readiness.state();
        }
        // Without the lock, because the validator can be slow.
        if (live.lease.check(state) || isAfterChange) reporter.request();
    }

    private synchronized void startTimeout() {
        timeout = Reporter.TIMERS.schedule(this::expire, timeoutNs, TimeUnit.NANOSECONDS);
    }

    private synchronized void expire() {
        update(readiness.afterTimeout(), false);
    }

    private void update(Readiness next, boolean hasPassed) {
        boolean isNewState = next.state() != readiness.state();
        readiness = next;
        live.consumer.setReadiness(next, hasPassed);
        if (!isNewState) return;
        timeout.cancel(false);
        if (next.state() == Readiness.State.STARTING) startTimeout();
        reporter.request();
    }
}
