package io.changewell.client;

import java.time.Instant;

/**
 * The condition of a {@link Replica}.
 *
 * @param state whether the data can be read and is up to date
 * @param revision the replica contains all changes up to this revision
 * @param confirmedAt the time at which a node last confirmed this revision, or null if this has never happened
 * @param problem the last error of the connection, or the code {@code REJECTED} if the {@link Validator} rejects the
 *     newest state; null while the state is {@code CURRENT}
 * @param storageProblem the reason why the copy on disk is not updated, or null
 */
public record Status(
    State state, long revision, Instant confirmedAt, ChangewellException problem, String storageProblem) {

    /** The states of a replica. */
    public enum State {
        /** There is no data yet. */
        STARTING,
        /** A node has confirmed the data, and the connection works. */
        CURRENT,
        /** The data can be read, but may be outdated. */
        STALE,
        /** The tenant was deleted. The replica is empty and waits for a tenant with the same name. */
        GONE,
        /** {@link Replica#close()} was called. */
        CLOSED
    }
}
