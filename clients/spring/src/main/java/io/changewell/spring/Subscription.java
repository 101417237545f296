package io.changewell.spring;

import static java.util.concurrent.TimeUnit.MILLISECONDS;

import io.changewell.client.Decrypter;
import io.changewell.client.LocalReplica;
import io.changewell.client.Replica;
import io.changewell.client.ReplicaBuilder;
import io.changewell.client.Status;
import io.changewell.client.Validator;
import io.changewell.client.View;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.event.ContextClosedEvent;

/**
 * Connects a replica to an application. The replica stores a state only after {@link #validate} has returned, so this
 * method waits until the application runs with the state.
 */
final class Subscription implements Validator {
    private static final Log LOG = LogFactory.getLog(Subscription.class);
    private static final Duration OPEN_TIMEOUT = Duration.ofSeconds(30);
    private static final long ANSWER_SECONDS_MAX = 3;
    private static final long REOPEN_SECONDS = 5;

    final Location location;
    private final Decrypter decrypter;
    private final LastFailure lastFailure;
    /** Completes if a node has a newer state than {@link #stored}. */
    private final CompletableFuture<State> newer = new CompletableFuture<>();
    /** Completes when the application has started, and fails if it cannot start. */
    private final CompletableFuture<Refresher> refresher = new CompletableFuture<>();
    private volatile CompletableFuture<Replica> opened;
    private boolean isClosed;
    /** The state with which the replica has opened. */
    private volatile State stored;
    /** The state with which the application starts. */
    private State first;
    /** True if the next run of a job will start with the newest state. */
    private volatile boolean restartsSoon;
    private final StartReads readAtStart = new StartReads();
    private final HealthProbe probe = new HealthProbe();
    private final ServedRequests requests = new ServedRequests();
    /** Null if the application uses a cluster. */
    private LocalReplica local;

    Subscription(Location location, Decrypter decrypter) {
        this.location = location;
        this.decrypter = decrypter;
        lastFailure = new LastFailure(location.isLocal() ? null : location.folder().resolve("last-failure"));
    }

    /** Returns the properties to start with. Throws if there are none, unless the import is optional. */
    ObservedSource open(Log earlyLog) {
        if (location.isLocal()) {
            local = LocalReplica.of(location.localValues(), builder -> builder.decrypter(decrypter).validator(this));
            opened = CompletableFuture.completedFuture(local.replica());
        } else opened = openReplica();
        CompletableFuture<Object> ready = CompletableFuture.anyOf(opened, newer);
        if (location.isOptional) ready.completeOnTimeout(null, location.waitForCurrent().toMillis(), MILLISECONDS);
        String problem = "No node has responded within changewell.wait-for-current.";
        try {
            ready.join();
        } catch (CompletionException error) {
            problem = error.getCause().getMessage();
            if (!location.isOptional) {
                throw new IllegalStateException("Cannot import " + location + ". " + problem + "\nTo start without a "
                    + "cluster, pass changewell.enabled=false, but not in the file of a profile.", error.getCause());
            }
        }
        if (offerFirst(State.empty(location))) earlyLog.warn("Cannot import " + location + ". " + problem);
        State newest = newer.getNow(stored);
        first = lastFailure.is(newest) ? stored : newest;
        return new ObservedSource(first, readAtStart::add);
    }

    /** Returns false if there is already a state. */
    private synchronized boolean offerFirst(State state) {
        if (stored != null) return false;
        stored = state;
        return true;
    }

    private CompletableFuture<Replica> openReplica() {
        ReplicaBuilder builder = location.builder(probe);
        if (location.countsRequests()) builder.requests(requests::counts);
        return builder.decrypter(decrypter).validator(this).confirmManually().openAsync(OPEN_TIMEOUT);
    }

    @Override
    public void validate(View view) throws InterruptedException {
        State state = State.of(view, location);
        // Without an earlier state, there is no better one to protect.
        if (offerFirst(state)) return;
        newer.complete(state);
        try {
            refresher.get().apply(state);
            lastFailure.forget(state);
        } catch (ExecutionException failedStart) {
            throw Refusal.of(failedStart.getCause());
        } catch (RuntimeException error) {
            lastFailure.set(state);
            LOG.error("Rejected revision " + state.revision() + " of " + location, error);
            throw Refusal.of(error);
        }
    }

    void started(ConfigurableApplicationContext context) {
        readAtStart.end();
        context.addApplicationListener(event -> {
            // A context also gets the events of its children.
            if (event instanceof ContextClosedEvent && event.getSource() == context) close();
        });
        if (local == null) LOG.info("Started with revision " + first.revision() + " of " + location);
        else {
            LOG.info("Started without a connection to " + location);
            context.getBeanFactory().registerSingleton("changewellLocalReplica", local);
        }
        probe.watch(context);
        if (location.countsRequests()) requests.watch(context);
        Refresher ready = new Refresher(context, location, first, readAtStart);
        restartsSoon = location.isJob() && !(newer.isDone() && lastFailure.is(newer.join()));
        // A current replica can already report an end, and an accepted state causes no new status.
        if (isCurrent()) refresher.complete(ready);
        else answerValidator(() -> refresher.complete(ready));
        follow();
    }

    private boolean isCurrent() {
        return opened.handle((replica, error) -> error == null && replica.status().state() == Status.State.CURRENT)
            .getNow(false);
    }

    private void follow() {
        opened.whenComplete((replica, error) -> {
            if (error != null) {
                CompletableFuture.delayedExecutor(REOPEN_SECONDS, TimeUnit.SECONDS).execute(this::reopen);
                return;
            }
            logProblems(replica.status());
            replica.onChange(step -> report(replica));
            report(replica);
        });
    }

    /** The lock keeps an older outcome from replacing a newer one. */
    private synchronized void report(Replica replica) {
        Outcome outcome = refresher.join().outcome();
        if (!(restartsSoon && outcome.needsOnlyRestart())) outcome.report(replica);
    }

    /** An application that has started without its optional import must still get the values. */
    private synchronized void reopen() {
        if (isClosed) return;
        opened = openReplica();
        follow();
    }

    void failed(Throwable error) {
        // An optional import may have no replica.
        if (first.revision() == 0) {
            opened.thenAccept(replica -> replica.fail(replica.status().revision(), Refusal.of(error).getMessage()));
            close();
            return;
        }
        lastFailure.set(first);
        answerValidator(() -> refresher.completeExceptionally(error));
        fail(opened.join(), Refusal.of(error).getMessage());
    }

    /** Spring Batch reports a failed job only with an exit code. */
    void exits(int code) {
        if (!location.isJob() || code == 0) return;
        opened.thenAccept(replica -> fail(replica, "The job ends with exit code " + code + "."));
    }

    /** The lock keeps a confirmation from withdrawing the reason. */
    private synchronized void fail(Replica replica, String reason) {
        boolean hasStarted = refresher.isDone() && !refresher.isCompletedExceptionally();
        replica.fail(hasStarted ? refresher.join().outcome().revision() : first.revision(), reason);
    }

    /** Waits until the replica has the result of a waiting validator. Before that, it cannot report an end. */
    private void answerValidator(Runnable answer) {
        CompletableFuture<Object> handled = new CompletableFuture<>();
        boolean isWaiting = newer.isDone() && !refresher.isDone();
        if (!isWaiting) handled.complete(null);
        else if (opened.isDone()) opened.thenAccept(replica -> replica.onStatus(handled::complete));
        else opened.thenAccept(handled::complete);
        answer.run();
        handled.completeOnTimeout(null, ANSWER_SECONDS_MAX, TimeUnit.SECONDS).join();
    }

    synchronized void close() {
        isClosed = true;
        opened.cancel(false);
        opened.thenAccept(Replica::close);
    }

    /** Spring drops the warnings that the replica logs during the import. */
    private void logProblems(Status status) {
        if (status.problem() != null) LOG.warn(location + " keeps its last values. " + status.problem().getMessage());
        if (status.storageProblem() != null) LOG.warn(status.storageProblem());
    }
}
