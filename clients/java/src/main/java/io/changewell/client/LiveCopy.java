package io.changewell.client;

import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArraySet;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;

/** The newest copy, its status, and everyone who waits for changes. Reading takes no lock. */
final class LiveCopy {
    final Set<Mailbox<Step>> stepReceivers = new CopyOnWriteArraySet<>();
    final Set<Mailbox<Status>> statusReceivers = new CopyOnWriteArraySet<>();
    /** The last exception of a listener, if the replica sends no reports. */
    final AtomicReference<Throwable> unreportedFailure = new AtomicReference<>();
    /** Completes when data can be read, and fails if the server rejects the first request. */
    final CompletableFuture<Void> firstCopy = new CompletableFuture<>();
    /** Completes when a node has confirmed the copy or rejected the request, or when the replica is closed. */
    final CompletableFuture<Void> settled = new CompletableFuture<>();
    /** Completes when each configured URL has failed once. */
    final CompletableFuture<Void> allUrlsFailed = new CompletableFuture<>();
    /** Called when the progress of a listener changes the report. */
    volatile Runnable onListenerProgress = () -> {};
    /** Called when the program may have applied a change. Must take no lock. */
    volatile Runnable onApplied = () -> {};
    /** The revisions that someone waits for. */
    private final SortedMap<Long, CompletableFuture<Void>> awaited = new TreeMap<>();
    final TrialLease lease = new TrialLease(this);
    final NewestView newest = new NewestView();
    private volatile Status status = new Status(Status.State.STARTING, 0, null, null, null);
    final ProblemLog log;
    /** Null if the data is only in memory. */
    private Disk disk;
    /** Null if the replica sends no reports. */
    final ConsumerState consumer;
    /** Null if the program accepts all states. */
    private final Validator validator;
    /** Null unless the program rejects the newest state of an open connection. */
    volatile Rejection rejection;
    /** Null unless the validator rejects the trial of the node, and accepts the data without it. */
    volatile Rejection trialRejection;
    /** A line for error messages if the program has rejected the copy on disk. */
    volatile String storedRejection = "";
    /** The error of the node without a leader that has sent the first copy. Null after a node with one has responded. */
    volatile ChangewellException noLeader;

    LiveCopy(String tenant, ConsumerState consumer, Validator validator, Decrypter decrypter) {
        log = new ProblemLog(tenant);
        this.consumer = consumer;
        this.validator = validator;
        newest.set(new View(Copy.NONE, Map.of(), decrypter));
    }

    View view() {
        return newest.get();
    }

    Status status() {
        return status;
    }

    /** Continues with the copy on disk, if there is one and the program accepts it. */
    void open(Disk newDisk) {
        Blocks.Saved saved = read(newDisk);
        if (saved == null) return;
        Rejection found = validator == null ? null : ask(validator::validateStored, saved.copy, 0);
        if (found == null) start(saved);
        else storedRejection = "\nThe program rejects the stored copy: " + found.reason();
    }

    private synchronized Blocks.Saved read(Disk newDisk) {
        if (isClosed()) return null;
        disk = newDisk;
        return disk.read();
    }

    private synchronized void start(Blocks.Saved saved) {
        if (isClosed()) return;
        if (consumer != null) consumer.start(saved.copy.revision);
        newest.set(view().advance(saved.copy));
        Instant confirmedAt = saved.confirmedAt == 0 ? null : Instant.ofEpochMilli(saved.confirmedAt);
        set(new Status(Status.State.STALE, view().revision(), confirmedAt, null, status.storageProblem()));
    }

    /** Returns true if the visible copy is already the result of {@link #offer} for this state. */
    boolean hasAccepted(Copy committed, Trial trial) {
        Copy visible = view().copy;
        Rejection known = trialRejection;
        return committed.collections == visible.committed.collections
            && trial.equals(known == null ? visible.trial : known.copy().trial);
    }

    /**
     * Publishes the first state that the program accepts: with the trial of the node, with the trial in use, or without
     * a trial. Takes no lock, because the validator can be slow.
     *
     * @return null, or the first rejection if the program accepts none of them
     */
    Rejection offer(Copy committed, Trial trial, boolean isReload) {
        log.noteResponse();
        Rejection known = trialRejection;
        if (known != null && !known.copy().trial.id.equals(trial.id)) known = null;
        Rejection first = null;
        for (Trial candidate : candidates(committed, trial, known != null)) {
            if (isClosed()) break;
            Copy copy = committed.with(candidate);
            Rejection found = validator == null ? null : ask(validator, copy, isReload ? 0 : view().revision());
            if (found == null) {
                trialRejection = known == null ? first : known;
                publish(copy, isReload);
                return null;
            }
            if (first == null) first = found;
        }
        // The committed data is a cause too, so a new trial gets another chance with the next write.
        trialRejection = known;
        return first;
    }

    private List<Trial> candidates(Copy committed, Trial trial, boolean isRejected) {
        if (trial == Trial.NONE) return List.of(trial);
        List<Trial> all = new ArrayList<>();
        if (!isRejected) all.add(trial);
        Copy visible = view().copy;
        boolean usesAnother = visible.trial != Trial.NONE && !visible.trial.id.equals(trial.id);
        if (usesAnother && committed.identity.equals(visible.identity)) all.add(visible.trial);
        all.add(Trial.NONE);
        return all;
    }

    private Rejection ask(Validator function, Copy copy, long acceptedRevision) {
        try {
            function.validate(view().advance(copy));
            return null;
        } catch (Exception | Error error) {
            return new Rejection(copy, acceptedRevision, error);
        }
    }

    /** Returns to the committed values without a node. Returns false if the copy stays as it is. */
    boolean leaveTrial(Copy tried) {
        if (validator != null && ask(validator, tried.committed, tried.revision) != null) return false;
        synchronized (this) {
            if (isClosed() || view().copy != tried) return false;
            consumer.leaveTrial(tried);
            replace(tried.committed, false);
        }
        log.noteLeftTrial();
        return true;
    }

    /** Keeps the visible copy, and shows the rejection in the status. */
    synchronized void reject(Rejection found) {
        rejection = found;
        setProblem(found.problem());
        settled.complete(null);
    }

    /**
     * Makes a copy visible that a node has confirmed.
     *
     * @param isReload true if the copy was loaded again from the start
     */
    synchronized void publish(Copy copy, boolean isReload) {
        if (isClosed()) return;
        rejection = null;
        Instant now = Instant.now();
        // The program can end as soon as it sees the copy, so the copy must be queued for the disk first.
        if (disk != null) disk.save(copy.committed, now.toEpochMilli());
        replace(copy, isReload);
        Status.State state = noLeader == null ? Status.State.CURRENT : Status.State.STALE;
        set(new Status(state, copy.revision, now, noLeader, status.storageProblem()));
        // After the status, because a caller of reached() can read it at once.
        SortedMap<Long, CompletableFuture<Void>> reached = awaited.headMap(copy.revision + 1);
        // On another thread, because the application can add slow actions to the future.
        for (CompletableFuture<Void> future : reached.values()) future.completeAsync(() -> null, Mailbox.THREADS);
        reached.clear();
    }

    /** Deletes all data, also on disk. */
    synchronized void clear(Status.State state, ChangewellException problem) {
        if (isClosed()) return;
        if (disk != null) disk.save(Copy.NONE, 0);
        trialRejection = null;
        replace(Copy.NONE, true);
        set(new Status(state, view().revision(), status.confirmedAt(), problem, status.storageProblem()));
    }

    synchronized void fail(ChangewellException problem) {
        rejection = null;
        setProblem(problem);
    }

    private void setProblem(ChangewellException problem) {
        if (isClosed()) return;
        Status.State state = status.state() == Status.State.CURRENT ? Status.State.STALE : status.state();
        set(new Status(state, view().revision(), status.confirmedAt(), problem, status.storageProblem()));
        // Such an error is probably a mistake in the configuration. Later, it can be an accident on the server.
        if (problem.isRejection()) firstCopy.completeExceptionally(problem);
    }

    synchronized void setStorageProblem(String problem) {
        set(new Status(status.state(), status.revision(), status.confirmedAt(), status.problem(), problem));
    }

    private void replace(Copy copy, boolean isReload) {
        boolean isFirst = status.state() == Status.State.STARTING;
        boolean needsStep = !stepReceivers.isEmpty() || !isFirst && consumer != null && consumer.needsSteps();
        List<Change> changes = needsStep ? view().copy.changesTo(copy, isReload) : List.of();
        Step step = changes.isEmpty() ? null : new Step(copy.revision, changes);
        boolean hasTrial = copy.trial != Trial.NONE || view().copy.trial != Trial.NONE;
        if (consumer != null && (hasTrial || isReload)) consumer.addTrial(copy, step);
        if (consumer != null && isFirst) consumer.start(copy.revision);
        else if (consumer != null && step != null) consumer.add(step, view().revision());
        newest.set(view().advance(copy));
        if (step != null) for (Mailbox<Step> receiver : stepReceivers) receiver.add(step);
        if (step != null) onApplied.run();
    }

    private void set(Status next) {
        Status previous = status;
        status = next;
        log.update(next);
        if (next.state() == Status.State.CLOSED) firstCopy.completeExceptionally(closed());
        else if (next.state() != Status.State.STARTING) firstCopy.complete(null);
        boolean isWaiting = next.state() == Status.State.STARTING || next.state() == Status.State.STALE;
        if (!isWaiting || next.problem() != null && next.problem().isRejection()) settled.complete(null);
        boolean isNews = previous.state() != next.state() || previous.problem() != next.problem()
            || previous.storageProblem() != next.storageProblem();
        if (isNews) for (Mailbox<Status> receiver : statusReceivers) receiver.add(next);
    }

    synchronized void add(Index<?, ?> index) {
        newest.set(view().with(index));
    }

    /** Ends the mailbox when the replica is closed. */
    synchronized <T> void subscribe(Set<Mailbox<T>> receivers, Mailbox<T> mailbox) {
        if (isClosed()) mailbox.end();
        else receivers.add(mailbox);
    }

    /** Like {@link #subscribe}, and delays confirmations until the mailbox has delivered their steps. */
    synchronized void subscribeToSteps(Mailbox<Step> mailbox) {
        if (consumer != null) consumer.addListener(mailbox);
        subscribe(stepReceivers, mailbox);
    }

    /** @param keepsFailure true if an exception has ended the listener */
    void unsubscribeFromSteps(Mailbox<Step> mailbox, boolean keepsFailure) {
        stepReceivers.remove(mailbox);
        if (consumer == null) return;
        consumer.removeListener(mailbox, keepsFailure);
        onApplied.run();
        onListenerProgress.run();
    }

    /** Calls a listener, and records the result for the reports. */
    void deliver(Mailbox<Step> mailbox, Step step, Consumer<Step> listener) {
        Throwable failure = null;
        try {
            listener.accept(step);
        } catch (Throwable error) {
            failure = error;
            if (consumer == null) unreportedFailure.set(error);
            throw error;
        } finally {
            boolean isNews = consumer != null && consumer.finish(mailbox, step, failure);
            if (isNews && (failure != null || !needsProbe())) onListenerProgress.run();
            onApplied.run();
        }
    }

    boolean needsProbe() {
        return consumer.needsProbe(view().revision());
    }

    /** The lock keeps the copy at the step that the consumer knows. */
    synchronized boolean startProbe() {
        return consumer.startProbe(view().revision());
    }

    synchronized CompletableFuture<Void> reached(long revision) {
        if (isClosed()) return CompletableFuture.failedFuture(closed());
        if (view().revision() >= revision) return CompletableFuture.completedFuture(null);
        // Each caller can complete its own copy, for example with a timeout.
        return awaited.computeIfAbsent(revision, each -> new CompletableFuture<>()).copy();
    }

    boolean isClosed() {
        return status.state() == Status.State.CLOSED;
    }

    static ChangewellException closed() {
        return new ChangewellException("CLOSED", "The replica is closed.", null);
    }

    void close() {
        synchronized (this) {
            if (isClosed()) return;
            Status last = status;
            set(new Status(Status.State.CLOSED, last.revision(), last.confirmedAt(), null, last.storageProblem()));
            for (CompletableFuture<Void> future : awaited.values()) {
                Mailbox.THREADS.execute(() -> future.completeExceptionally(closed()));
            }
            awaited.clear();
            stepReceivers.forEach(Mailbox::end);
            statusReceivers.forEach(Mailbox::end);
        }
        if (disk != null) disk.close();
    }
}
