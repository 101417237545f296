package io.changewell.client;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;

/** Configures and opens a {@link Replica}. Only {@link #tenant(String)} is required. */
public final class ReplicaBuilder {
    private static final Duration TIMEOUT = Duration.ofSeconds(30);

    private final Client.Builder client;
    /** Null if the replica ignores the environment. */
    private final Variables variables;
    String tenant;
    private Path folder;
    private boolean hasChosenFolder;
    Decrypter decrypter;
    Validator validator;
    boolean clearIfForbidden;
    boolean inherit;
    RingList rings;
    boolean reports = true;
    String consumerName;
    String consumerInstance;
    List<String> consumerCollections;
    boolean confirmsManually;
    Callable<Boolean> probe;
    Duration readyTimeout = Duration.ofMinutes(2);
    Callable<RequestCounts> requests;
    boolean isJob;
    /** Null for the default. */
    private Duration waitForCurrent;

    ReplicaBuilder(Client.Builder client, Variables variables) {
        this.client = client;
        this.variables = variables;
    }

    /**
     * Replaces the URLs.
     *
     * @param urls the URLs of one or more nodes
     * @return this builder
     */
    public ReplicaBuilder urls(String... urls) {
        client.urls = List.of(urls);
        return this;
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
     * Adds the values that ancestors of the tenant share. The nearest tenant wins, for a whole key.
     *
     * @return this builder
     */
    public ReplicaBuilder inherit() {
        inherit = true;
        return this;
    }

    /**
     * Reads only the own values of the tenant, unless the replica has rings.
     *
     * @return this builder
     */
    public ReplicaBuilder withoutInheritance() {
        inherit = rings != null;
        return this;
    }

    /**
     * Reads the ring of the tenant that this host belongs to, or the tenant itself. The instance of
     * {@link #consumer(String, String)}, or else the host name, picks the ring. Writes always go to the tenant. Implies
     * {@link #inherit()}.
     *
     * @param list rings with rising percentages of all hosts, such as {@code canary=5,early=25}
     * @return this builder
     * @throws IllegalArgumentException if the list is invalid
     */
    public ReplicaBuilder rings(String list) {
        rings = new RingList(list);
        return inherit();
    }

    /** Returns null without rings. */
    RingChoice pickRing() {
        if (rings == null) return null;
        return new RingChoice(tenant, rings, consumerInstance != null ? consumerInstance : ConsumerState.Host.FULL_NAME);
    }

    /**
     * Returns the name that identifies the copy on disk. No tenant name contains a line feed, so a copy with inherited
     * values is never mistaken for one without.
     */
    String copyName(RingChoice choice) {
        String name = choice == null || choice.own == null ? tenant : choice.own;
        return inherit ? name + "\ninherit" : name;
    }

    /**
     * Stores the data on disk, so that the program can start while no node responds. Several processes and replicas can
     * use the same folder, which has one file for each tenant.
     *
     * @param path a folder, which is created if it does not exist; null keeps the data only in memory
     * @return this builder
     */
    public ReplicaBuilder folder(Path path) {
        folder = path;
        hasChosenFolder = true;
        return this;
    }

    /**
     * Waits until a copy from the disk is {@code CURRENT} before the replica opens. After this time, or if a node
     * rejects the request, the replica opens as {@code STALE}. With zero, the first reads return the stored data.
     * The default is 2 seconds, or until each URL has failed once.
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
     * Sets the function with which {@link Replica#unseal(String, String)} opens sealed values.
     *
     * @param function decrypts a value with a private key
     * @return this builder
     */
    public ReplicaBuilder decrypter(Decrypter function) {
        decrypter = function;
        return this;
    }

    /**
     * Checks each new state, and the copy on disk, before the program sees it. If the function throws, the replica
     * keeps the last accepted state, is {@code STALE}, and reports the rejection. Without an accepted state, opening
     * fails with the code {@code REJECTED}.
     *
     * @param function throws an exception to reject a state
     * @return this builder
     */
    public ReplicaBuilder validator(Validator function) {
        validator = function;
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
     * Reads the bearer token from a file before each request, instead of {@link #token(Callable)}.
     *
     * @param path a file that can change; while it is missing or empty, the replica keeps the last token
     * @return this builder
     */
    public ReplicaBuilder tokenFile(Path path) {
        client.tokenFile(path);
        return this;
    }

    /**
     * Sets a user name and a password, which count if there is no token.
     *
     * @param name the name of the user
     * @param password the password
     * @return this builder
     */
    public ReplicaBuilder user(String name, String password) {
        client.user(name, password);
        return this;
    }

    /**
     * Sets the name with which the replica reports its revision. The default is the main class or the JAR file.
     *
     * @param name the name of the service, with 1 to 128 characters
     * @return this builder
     * @throws IllegalArgumentException if the name is empty, is too long, or has a control character
     */
    public ReplicaBuilder consumer(String name) {
        consumerName = checkLabel("name", name);
        return this;
    }

    /**
     * Sets the name and the instance with which the replica reports its revision.
     *
     * @param name the name of the service, with 1 to 128 characters
     * @param instance distinguishes the processes of the service; the default is the host name and the process id
     * @return this builder
     * @throws IllegalArgumentException if a text is empty, has more than 128 characters, or has a control character
     */
    public ReplicaBuilder consumer(String name, String instance) {
        consumerInstance = checkLabel("instance", instance);
        return consumer(name);
    }

    /** A node would refuse each report, and the replica ignores such errors. */
    private static String checkLabel(String what, String text) {
        if (text.matches("\\P{Cc}{1," + ConsumerState.NAME_LENGTH_MAX + "}")) return text;
        throw new IllegalArgumentException("The " + what + " of a consumer must have 1 to "
            + ConsumerState.NAME_LENGTH_MAX + " characters, and no control characters.");
    }

    /**
     * Reports that the program uses only some collections. Writers to other collections do not wait for it.
     *
     * @param names the names of up to 32 collections
     * @return this builder
     * @throws IllegalArgumentException if there are more names, or if a name is empty
     */
    public ReplicaBuilder consumerCollections(String... names) {
        if (names.length > ConsumerState.COLLECTIONS_MAX || List.of(names).contains("")) {
            throw new IllegalArgumentException(
                "Pass at most " + ConsumerState.COLLECTIONS_MAX + " names of collections, and no empty name.");
        }
        consumerCollections = List.of(names);
        return this;
    }

    /**
     * Reports a step as applied only after {@link Replica#confirm(long)}, instead of when all listeners have finished.
     *
     * @return this builder
     */
    public ReplicaBuilder confirmManually() {
        confirmsManually = true;
        return this;
    }

    /**
     * Sets a probe that says whether the program works. The replica confirms a change only after a call has passed with
     * it. It calls the probe after each change, and every one or two seconds. Calls do not overlap, and the first one
     * can start before {@link #open()} returns. After five seconds, a call fails, and its thread is interrupted.
     *
     * @param function returns true if the program works; everyone who can read the tenant sees the message of an
     *     exception
     * @return this builder
     */
    public ReplicaBuilder readiness(Callable<Boolean> function) {
        probe = Objects.requireNonNull(function, "The probe must not be null.");
        return this;
    }

    /**
     * Sets how long the {@link #readiness(Callable) probe} may fail after the start or after a change, before the
     * program counts as unready.
     *
     * @param time the default is two minutes
     * @return this builder
     * @throws IllegalArgumentException if the time is not positive
     */
    public ReplicaBuilder readyTimeout(Duration time) {
        if (time.isNegative() || time.isZero()) {
            throw new IllegalArgumentException("The ready timeout must be positive, but it is " + time);
        }
        readyTimeout = time;
        return this;
    }

    /**
     * Reports the requests that the program has served. A rollout then compares the instances with a change with the
     * others. Each report calls the function, about every five seconds. Calls do not overlap, and the first one can
     * start before {@link #open()} returns. After an exception or one second, the report has no counters.
     *
     * @param function returns the counters, or null if they are unknown at the moment
     * @return this builder
     */
    public ReplicaBuilder requests(Callable<RequestCounts> function) {
        requests = Objects.requireNonNull(function, "The function must not be null.");
        return this;
    }

    /**
     * Declares a program that does its work and ends. It gets no trials, and no write waits for it. Call
     * {@link Replica#close()} after a success, and {@link Replica#fail(long, String)} after a failure.
     *
     * @return this builder
     */
    public ReplicaBuilder job() {
        isJob = true;
        return this;
    }

    /**
     * Sends no reports, so the replica is not listed as a consumer of the tenant.
     *
     * @return this builder
     */
    public ReplicaBuilder withoutReports() {
        reports = false;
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
     * @param key a PEM file with the private key in PKCS #8, PKCS #1 or SEC 1 format, without a passphrase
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
     * Like {@link #open(Duration)}, with a timeout of 30 seconds.
     *
     * @return the replica
     */
    public Replica open() {
        return open(TIMEOUT);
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
     * @throws IllegalArgumentException if a URL or a variable is invalid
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
     * @throws IllegalArgumentException if a URL or a variable is invalid
     */
    public CompletableFuture<Replica> openAsync(Duration timeout) {
        Client.Builder complete = variables == null ? client : variables.complete(client);
        Path path = variables == null || hasChosenFolder ? folder : variables.folderFor(complete.urls);
        return new Replica(complete.build(), this).start(path, waitForCurrent, timeout);
    }
}
