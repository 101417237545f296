package io.changewell.client;

/** The lines of a response or of a WebSocket. */
interface Lines extends AutoCloseable {
    /** A connection is dead if nothing arrives for the heartbeat interval and this time. */
    long HEARTBEAT_GRACE_SECONDS = 10;

    /** Returns the cluster that sends the lines, or null if they do not come from a node. */
    String clusterId();

    /**
     * Waits for the next line.
     *
     * @return the line without its end, or null after the last line
     * @throws ChangewellException if the connection fails or is dead
     */
    String next() throws InterruptedException;

    @Override
    void close();
}
