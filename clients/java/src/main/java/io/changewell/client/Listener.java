package io.changewell.client;

import java.util.HashSet;
import java.util.List;
import java.util.Set;

/** The progress of one listener for steps. All fields and methods require the lock of the {@link ConsumerState}. */
final class Listener {
    static final long IDLE = Long.MAX_VALUE;
    /** After failures with more keys, each step counts as a repair. This limits the memory. */
    private static final int KEYS_MAX = 10_000;

    /** The revision before the first unfinished step, or {@link #IDLE}. */
    long busyAfter = IDLE;
    /** The revision of the last step that the listener has got, and that concerns the program. */
    long newestStep;
    /** Null unless a call has failed, and no later call has repaired it. */
    Failure failure;
    boolean hasEnded;

    /**
     * @param applied the revision before the first failed step
     * @param keys the keys of the failed steps; one of them is the cause
     */
    record Failure(long applied, long revision, String reason, Set<List<String>> keys) {}

    void fail(long revision, List<Change> changes, Throwable error) {
        Set<List<String>> keys = failure == null ? new HashSet<>() : failure.keys;
        for (Change change : changes) if (keys.size() < KEYS_MAX) keys.add(idOf(change));
        long applied = failure == null ? Math.min(busyAfter, Math.max(0, revision - 1)) : failure.applied;
        failure = new Failure(applied, revision, "A listener failed: " + Rejection.reasonOf(error), keys);
    }

    /** A success repairs a failure only if it changes one of its keys. A listener may ignore all other keys. */
    void succeed(List<Change> changes) {
        if (failure == null) return;
        Set<List<String>> keys = failure.keys;
        if (keys.size() >= KEYS_MAX || changes.stream().anyMatch(each -> keys.contains(idOf(each)))) failure = null;
    }

    private static List<String> idOf(Change change) {
        return List.of(change.collection(), change.key());
    }
}
