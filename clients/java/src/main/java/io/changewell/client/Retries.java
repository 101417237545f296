package io.changewell.client;

import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;

/** Repeats requests until they succeed, fail with a permanent error, or reach their time limit. */
final class Retries {
    private static final long PAUSE_MS_MIN = 200;
    private static final long PAUSE_MS_MAX = 5_000;

    /**
     * Runs the callbacks of results. On the sending thread, a callback that waits for another write would deadlock.
     * This pool adds a thread whenever a callback waits for a future.
     */
    private static final Executor CALLBACKS =
        new ForkJoinPool(4, ForkJoinPool.defaultForkJoinWorkerThreadFactory, null, true);

    interface Attempt {
        /** Throws ChangewellException if the request failed. */
        void run(Node node) throws InterruptedException;
    }

    interface Request<T> {
        /** Throws ChangewellException if the request failed. */
        T send(Node node) throws InterruptedException;
    }

    /** A result that the caller receives before the time limit. */
    static class Pending<T> {
        final CompletableFuture<T> result = new CompletableFuture<>();
        private ChangewellException problem;
        /** True while a node may be processing the write. */
        private boolean isSent;
        /** True if an earlier attempt may have been applied. */
        private boolean isUncertain;
        private boolean hasExpired;
        /** True as soon as the result is known. */
        private volatile boolean hasResult;

        Pending(Duration timeout) {
            CompletableFuture<Void> timer = new CompletableFuture<>();
            // `exceptionallyAsync` would wake a thread for every call, even without a timeout.
            timer.orTimeout(timeout.toMillis(), TimeUnit.MILLISECONDS).exceptionally(error -> {
                Mailbox.THREADS.execute(this::expire);
                return null;
            });
            result.whenComplete((value, error) -> timer.complete(null));
        }

        private void expire() {
            if (!hasResult) result.completeExceptionally(giveUp());
        }

        boolean isDone() {
            return hasResult || result.isDone();
        }

        /** @param error null if the call has succeeded */
        void complete(T value, ChangewellException error) {
            if (isDone()) return;
            hasResult = true;
            CALLBACKS.execute(() -> {
                if (error == null) result.complete(value);
                else result.completeExceptionally(error);
            });
        }

        /** Must be called before a write is sent. Returns false if the time limit has ended: do not send it then. */
        synchronized boolean sending() {
            isSent = true;
            return !hasExpired;
        }

        /** Remembers why there is no result yet. Keeps an error with a receipt. */
        synchronized void failed(ChangewellException error) {
            isUncertain |= isSent && error.isUncertain() && error.isTemporary();
            isSent = false;
            if (problem == null || !problem.details().containsKey("receipt")) problem = error;
        }

        /** Ends the call. After a 401, a 403 or a proxy error, an earlier attempt may still have been applied. */
        void reject(ChangewellException error) {
            boolean isDenied =
                error.status() == 401 || error.status() == 403 || error.code().equals("INVALID_RESPONSE");
            complete(null, isDenied ? giveUp() : error);
        }

        /** Returns the error for the caller if no more attempts follow. */
        private synchronized ChangewellException giveUp() {
            hasExpired = true;
            if (!isSent && !isUncertain) {
                return problem != null ? problem
                    : ChangewellException.notSent("No node has responded within the time limit.", null);
            }
            return new ChangewellException("OUTCOME_UNKNOWN", 0, "No node has confirmed the write. "
                + "The write may have been applied. To find out, repeat it with the same idempotency key.",
                problem == null ? Map.of() : problem.details(), 0, problem);
        }
    }

    private Retries() {}

    /** Sends a request that can be repeated without harm, with the default time limit. */
    static <T> CompletableFuture<T> call(Nodes nodes, Request<T> request) {
        return call(nodes, new Pending<>(WriteOptions.DEFAULT.timeout()), request);
    }

    /** Sends a request on another thread until the call has a result. */
    static <T> CompletableFuture<T> call(Nodes nodes, Pending<T> pending, Request<T> request) {
        Mailbox.THREADS.execute(() -> {
            try {
                run(nodes, pending::isDone, node -> {
                    try {
                        pending.complete(request.send(node), null);
                    } catch (RuntimeException error) {
                        pending.failed(ChangewellException.of(error));
                        throw error;
                    }
                });
            } catch (RuntimeException | InterruptedException error) {
                pending.reject(ChangewellException.of(error));
            }
        });
        return pending.result;
    }

    /**
     * Runs attempts on one node after another until one succeeds.
     *
     * @throws ChangewellException after a permanent error
     */
    static void run(Nodes nodes, BooleanSupplier isDone, Attempt attempt) throws InterruptedException {
        for (int failures = 0; !isDone.getAsBoolean(); failures++) {
            Node node = nodes.current();
            ChangewellException problem;
            try {
                attempt.run(node);
                nodes.successes.offer(node);
                return;
            } catch (RuntimeException error) {
                problem = ChangewellException.of(error);
            }
            if (!problem.isTemporary()) throw problem;
            nodes.skip(node);
            long pauseMs = Math.min(PAUSE_MS_MAX, PAUSE_MS_MIN << Math.min(failures, 10));
            Thread.sleep(Math.max(problem.retryAfterMs(), ThreadLocalRandom.current().nextLong(pauseMs)));
        }
    }
}
