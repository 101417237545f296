package io.changewell.client;

import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;

/** Configures and opens a {@link Replica}. Only {@link #tenant(String)} is required. */
public final class ReplicaBuilder {
    final Client.Builder client;
    String tenant;
    Path folder;
    boolean clearIfForbidden;
    private Duration waitForCurrent = Duration.ZERO;

    ReplicaBuilder(Client.Builder client) {
        this.client = client;
    }

    /**
     * Sets the tenant. The replica contains the tenant without its child tenants.
     *
     * @param name the name of the tenant; the replica also follows it when it is renamed
     * @return this builder
     */
    public ReplicaBuilder tenant(String name) {
        tenant = name;
        return this;
    }

    /**
     * Stores the data on disk, so that the program can start while no node responds. Several processes and replicas can
     * use the same folder, which has one file for each tenant.
     *
     * @param path a folder, which is created if it does not exist
     * @return this builder
     */
    public ReplicaBuilder folder(Path path) {
        folder = path;
        return this;
    }

    /**
     * Waits until a copy from the disk is {@code CURRENT} before the replica opens. After this time, or if a node
     * rejects the request, the replica opens as {@code STALE}. By default, the first reads return the stored data.
     *
     * @param time the maximum time to wait; the timeout of {@link #open(Duration)} also ends the wait
     * @return this builder
     * @throws IllegalArgumentException if the time is negative
     */
    public ReplicaBuilder waitForCurrent(Duration time) {
        if (time.isNegative()) throw new IllegalArgumentException("The time must not be negative, but it is " + time);
        waitForCurrent = time;
        return this;
    }

    /**
     * Sets the bearer token.
     *
     * @param source returns the token; called before each request, so the token can change
     * @return this builder
     */
    public ReplicaBuilder token(Callable<String> source) {
        client.token(source);
        return this;
    }

    /**
     * Sets the CAs that the replica trusts. The default is the CAs of Java.
     *
     * @param pem a PEM file with one or more certificates; the replica notices when it changes
     * @return this builder
     */
    public ReplicaBuilder ca(Path pem) {
        client.ca(pem);
        return this;
    }

    /**
     * Sets the client certificate.
     *
     * @param certificate a PEM file with the certificate, followed by intermediate certificates
     * @param key a PEM file with the private key in PKCS #8 format, without a passphrase
     * @return this builder
     * @throws IllegalArgumentException if one of the files is null
     */
    public ReplicaBuilder certificate(Path certificate, Path key) {
        client.certificate(certificate, key);
        return this;
    }

    /**
     * Deletes the data in memory and on disk if the server responds that the caller has no permission (status 403). By
     * default, the data stays readable.
     *
     * @return this builder
     */
    public ReplicaBuilder clearIfForbidden() {
        clearIfForbidden = true;
        return this;
    }

    /**
     * Opens the replica. If there is a copy on disk, this method waits for a node only as long as
     * {@link #waitForCurrent(Duration)} allows.
     *
     * @param timeout the maximum time to wait for the first copy
     * @return the replica
     * @throws ChangewellException if the server rejects the request, for example with {@code TENANT_NOT_FOUND}; if no
     *     copy is available in time ({@code UNREACHABLE}, with the last error as the cause); or if the thread is
     *     interrupted ({@code CLOSED})
     * @throws IllegalStateException if the tenant is not set
     * @throws IllegalArgumentException if a URL is invalid
     */
    public Replica open(Duration timeout) {
        CompletableFuture<Replica> opened = openAsync(timeout);
        try {
            return opened.get();
        } catch (ExecutionException error) {
            // The stack trace must contain the caller and not the thread that has noticed the error.
            ChangewellException problem = ChangewellException.of(error.getCause());
            problem.fillInStackTrace();
            throw problem;
        } catch (InterruptedException error) {
            opened.cancel(false);
            Thread.currentThread().interrupt();
            throw new ChangewellException("CLOSED", "The thread was interrupted while it opened the replica.", error);
        }
    }

    /**
     * Opens the replica without blocking. If the future fails or is cancelled, the replica is closed.
     *
     * @param timeout the maximum time to wait for the first copy
     * @return a future with the replica, which fails like {@link #open(Duration)}
     * @throws IllegalStateException if the tenant is not set
     * @throws IllegalArgumentException if a URL is invalid
     */
    public CompletableFuture<Replica> openAsync(Duration timeout) {
        return new Replica(this).start(folder, waitForCurrent, timeout);
    }
}
