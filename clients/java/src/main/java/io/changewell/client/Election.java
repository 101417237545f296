package io.changewell.client;

import io.changewell.client.LockQueue.Contenders;
import io.changewell.client.LockQueue.Place;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/** A lock whose value names the leader. Programs that do not campaign can read and follow the leader. */
public final class Election {
    private static final long VACANCY_CHECK_MS = 5000;

    private final LockQueue queue;

    Election(LockQueue queue) {
        this.queue = queue;
    }

    /**
     * Waits until this program is the leader.
     *
     * @param json names this program, for example with its address
     * @return the lock of the leader; close it to resign
     * @throws IllegalArgumentException if the text is not valid JSON
     * @see Client#lock(String, String, String)
     */
    public CompletableFuture<FencedLock> campaign(String json) {
        return campaign(json, LockOptions.DEFAULT);
    }

    /**
     * Waits until this program is the leader, with another time for the lease.
     *
     * @param json names this program, for example with its address
     * @param options the time of the lease
     * @return the lock of the leader; close it to resign
     * @throws IllegalArgumentException if the text is not valid JSON
     */
    public CompletableFuture<FencedLock> campaign(String json, LockOptions options) {
        return Contender.start(queue, options.value(json), true);
    }

    /**
     * Reads the current leader.
     *
     * @return its value, whose revision is the fencing token; null if there is no leader
     */
    public CompletableFuture<Versioned<String>> leader() {
        return read().thenApply(State::leader);
    }

    /**
     * Follows the leader. The listener runs on its own thread, one call at a time. A slow listener gets only the newest
     * leader. After an error, the client logs a warning and tries again.
     *
     * @param listener receives the current leader, and then each new one, as {@link #leader()} returns them
     * @return ends the calls when it is closed
     */
    public Replica.Registration observe(Consumer<Versioned<String>> listener) {
        Mailbox<Optional<Versioned<String>>> mailbox =
            new Mailbox<>(1, (older, newer) -> newer, leader -> listener.accept(leader.orElse(null)), null);
        mailbox.request(Long.MAX_VALUE);
        Thread thread = Mailbox.daemon(() -> {
            try {
                follow(mailbox);
            } catch (InterruptedException closed) {
                // The registration was closed.
            }
        }, "changewell-election");
        thread.start();
        return () -> {
            mailbox.cancel();
            thread.interrupt();
        };
    }

    /** The place and the leader are null if there is no contender in the list. */
    private record State(Place place, Versioned<String> leader, Contenders all) {}

    private CompletableFuture<State> read() {
        return queue.listOrInherited().thenCompose(this::stateOf);
    }

    private CompletableFuture<State> stateOf(Contenders all) {
        if (all.places().isEmpty()) return CompletableFuture.completedFuture(new State(null, null, all));
        Place first = all.places().get(0);
        return queue.client().get(queue.tenant(), queue.collection(), first.key()).thenCompose(leader ->
            leader == null || leader.revision() != first.revision()
                ? read() : CompletableFuture.completedFuture(new State(first, leader, all)));
    }

    private void follow(Mailbox<Optional<Versioned<String>>> mailbox) throws InterruptedException {
        State last = null;
        String lastCode = null;
        while (true) {
            try {
                State state = await(read());
                if (last == null || !Objects.equals(state.place, last.place)) {
                    mailbox.add(Optional.ofNullable(state.leader));
                }
                last = state;
                lastCode = null;
                await(nextChange(state));
            } catch (ExecutionException error) {
                ChangewellException problem = ChangewellException.of(error.getCause());
                if (!problem.code().equals(lastCode)) {
                    System.getLogger("io.changewell.client").log(System.Logger.Level.WARNING,
                        "cannot read the leader of " + queue.name() + ", retrying", problem);
                }
                lastCode = problem.code();
                Thread.sleep(LockQueue.PAUSE_MS);
            }
        }
    }

    private CompletableFuture<?> nextChange(State state) {
        if (state.place != null) return queue.changeOf(state.place, state.all.revision());
        // After the rename of an ancestor, only the departure of a leader would end the wait.
        return queue.firstChangeOf(state.all).completeOnTimeout(null, VACANCY_CHECK_MS, TimeUnit.MILLISECONDS);
    }

    private static <T> T await(CompletableFuture<T> step) throws InterruptedException, ExecutionException {
        try {
            return step.get();
        } finally {
            step.cancel(false);
        }
    }
}
