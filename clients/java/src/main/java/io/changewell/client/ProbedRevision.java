package io.changewell.client;

/** Tracks the revision with which a probe has passed. Requires the lock of the {@link ConsumerState}. */
final class ProbedRevision {
    /** The revision of the last step that concerns the program. */
    private long step;
    /** The applied revision at the start of the last probe. */
    private long started;
    private long passed;

    /** Takes the revisions of the copy before and after a step. */
    void add(long before, long revision) {
        started = moved(started, before, revision);
        passed = moved(passed, before, revision);
        step = revision;
    }

    private long moved(long probed, long before, long revision) {
        // After a restore, earlier revisions belong to another history.
        if (Math.max(probed, before) >= revision) return 0;
        // The revisions since the last step have changed nothing for the program.
        return probed >= step ? Math.max(probed, before) : probed;
    }

    /** Returns true if the program has applied a change since the start of the last probe. */
    boolean isBehind(long applied) {
        return started < Math.min(step, applied);
    }

    void start(long applied) {
        started = applied;
    }

    void pass() {
        passed = started;
    }

    /** Returns the part of an applied revision that a report can confirm. */
    long limit(long applied) {
        return passed >= step ? applied : Math.min(applied, passed);
    }
}
