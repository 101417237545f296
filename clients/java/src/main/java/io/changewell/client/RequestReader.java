package io.changewell.client;

import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.LongStream;

/** Asks a program for its request counters, one call at a time. */
final class RequestReader {
    /** A confirmation waits for the counters. */
    private static final long CALL_SECONDS_MAX = 1;
    private static final long COUNTER_MAX = (1L << 53) - 1;

    /** Null if the program has no counters. */
    private final Callable<RequestCounts> count;
    private final AtomicBoolean isRunning = new AtomicBoolean();
    private final AtomicBoolean hasWarned = new AtomicBoolean();
    private volatile CompletableFuture<String> result = new CompletableFuture<>();
    private volatile boolean isStopped;

    RequestReader(Callable<RequestCounts> count) {
        this.count = count;
    }

    /** Returns the member of a report with a leading comma, or an empty text if the counters are unknown. */
    String read() throws InterruptedException {
        if (count == null) return "";
        CompletableFuture<String> member = new CompletableFuture<>();
        result = member;
        if (isStopped || isRunning.getAndSet(true)) return "";
        Mailbox.THREADS.execute(() -> member.complete(call()));
        try {
            return member.get(CALL_SECONDS_MAX, TimeUnit.SECONDS);
        } catch (TimeoutException | ExecutionException late) {
            warn("no result within 1 second");
            return "";
        }
    }

    /** Ends the wait for a slow call, which would use up the time of the goodbye. */
    void stop() {
        isStopped = true;
        result.complete("");
    }

    private String call() {
        try {
            RequestCounts counts = count.call();
            return counts == null ? "" : memberOf(counts);
        } catch (Exception | Error error) {
            warn(error.toString());
            return "";
        } finally {
            isRunning.set(false);
        }
    }

    private static String memberOf(RequestCounts counts) {
        long total = counts.total();
        LongStream counters = LongStream.of(total, counts.failed(), counts.refused(), counts.slow());
        if (counters.anyMatch(counter -> counter < 0 || counter > COUNTER_MAX)) {
            throw new IllegalArgumentException("Each counter must be from 0 to 2^53-1, but they are " + counts);
        }
        // A program reads its counters at different moments.
        return ",\"requests\":{\"total\":" + total + ",\"failed\":" + Math.min(counts.failed(), total)
            + ",\"refused\":" + Math.min(counts.refused(), total) + ",\"slow\":" + Math.min(counts.slow(), total) + "}";
    }

    private void warn(String cause) {
        if (hasWarned.getAndSet(true)) return;
        ProblemLog.warn("The function of requests() has failed, so rollouts cannot judge this instance "
            + "by its requests. Return the counters from memory, or null. Only the first error is logged: " + cause);
    }
}
