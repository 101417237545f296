package io.changewell.client;

import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Flow;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Function;

/**
 * A copy of all data of one tenant, which follows the changes of the cluster. Reads use only memory. With a folder, the
 * program also starts while no node responds.
 *
 * <pre>{@code
 * try (Replica acme = Replica.connect("acme")) {
 *     Map<String, String> settings = acme.collection("settings");
 *     System.out.println(settings.get("colour"));
 * }
 * }</pre>
 *
 * <p>All methods can be called by several threads at the same time. A replica uses daemon threads, so a program can end
 * without {@link #close()}. A shutdown hook then removes it from the list of consumers, unless
 * the main thread has failed.
 */
public final class Replica implements AutoCloseable {
    /** Without this wait, a bad value on disk could end each start of a program before the undo arrives. */
    private static final long WAIT_FOR_CURRENT_MS = 2000;

    private final Client client;
    private final String tenant;
    /** Null if the replica reads no ring. */
    private final String ring;
    private final String copyName;
    private final boolean inherit;
    final LiveCopy live;
    private final Reporter reporter;
    /** Null without a probe. */
    private final Prober prober;
    private final Follower follower;
    /** Null for a local replica. */
    private volatile Thread thread;

    Replica(Client client, ReplicaBuilder options) {
        if (options.tenant == null || options.tenant.isEmpty()) {
            throw new IllegalStateException("Set the tenant before you open the replica.");
        }
        tenant = options.tenant;
        this.client = client;
        RingChoice rings = options.pickRing();
        ring = rings == null ? null : rings.own;
        copyName = options.copyName(rings);
        inherit = options.inherit;
        ConsumerState consumer = options.reports ? new ConsumerState(options) : null;
        live = new LiveCopy(tenant, consumer, options.validator, options.decrypter);
        Http http = client.http.forReplica();
        reporter = new Reporter(http, live, new RequestReader(options.requests));
        live.onListenerProgress = reporter::request;
        prober = consumer == null || options.probe == null ? null : new Prober(options, live, reporter);
        if (prober != null) live.onApplied = prober::wake;
        follower = new Follower(http, options, rings, live, reporter);
    }

    /** Completes when data can be read. Closes the replica if the future fails or is cancelled. */
    CompletableFuture<Replica> start(Path folder, Duration waitForCurrent, Duration timeout) {
        long waitMs = waitForCurrent == null ? WAIT_FOR_CURRENT_MS : waitForCurrent.toMillis();
        if (waitForCurrent == null) live.allUrlsFailed.thenRun(() -> live.settled.complete(null));
        thread = Mailbox.daemon(() -> {
            if (folder != null) live.open(new Disk(folder, copyName, live::setStorageProblem));
            follower.run();
        }, "changewell-replica-" + tenant);
        CompletableFuture<Replica> opened = live.firstCopy
            .thenCompose(ready -> live.settled.completeOnTimeout(null, waitMs, TimeUnit.MILLISECONDS))
            .thenApplyAsync(ready -> {
                live.log.flush();
                if (prober != null) prober.start();
                return this;
            }, Mailbox.THREADS);
        opened.whenComplete((replica, error) -> {
            if (error != null) close();
        });
        thread.start();
        CompletableFuture.delayedExecutor(timeout.toMillis(), TimeUnit.MILLISECONDS, Runnable::run).execute(() -> {
            ChangewellException problem = status().problem();
            live.firstCopy.completeExceptionally(new ChangewellException("UNREACHABLE",
                "No node has sent a copy of tenant \"" + tenant + "\" within " + timeout.toMillis() + " ms"
                + (problem == null ? "." : ": " + problem.getMessage()) + live.storedRejection, problem));
            live.settled.complete(null);
        });
        return opened;
    }

    /**
     * Opens a replica with the settings of {@link #builder(String)}. Without a copy on disk, it waits up to 30 seconds.
     *
     * @param tenant the name of the tenant
     * @return the replica
     * @throws ChangewellException as for {@link ReplicaBuilder#open(Duration)}
     * @throws IllegalArgumentException if a variable is invalid, or names an unreadable file
     */
    public static Replica connect(String tenant) {
        return builder(tenant).open();
    }

    /**
     * Starts the configuration of a replica that inherits values, and keeps a copy in the cache folder of the user. It
     * reads the environment variables of the command, such as {@code CHANGEWELL_URL} and {@code CHANGEWELL_TOKEN}. A
     * method of the builder replaces all variables for the same purpose.
     *
     * @param tenant the name of the tenant
     * @return a builder
     */
    public static ReplicaBuilder builder(String tenant) {
        return builder(tenant, System.getenv());
    }

    /**
     * Like {@link #builder(String)}, with other variables than those of the process.
     *
     * @param tenant the name of the tenant
     * @param environment the variables by name
     * @return a builder
     */
    public static ReplicaBuilder builder(String tenant, Map<String, String> environment) {
        return new ReplicaBuilder(new Client.Builder(null), new Variables(environment)).tenant(tenant).inherit();
    }

    /**
     * Starts the configuration of a replica that ignores the environment. By default, it does not inherit values, and
     * has no copy on disk.
     *
     * @param urls the URLs of one or more nodes, such as {@code https://cw-1.example:9000}. If none of them responds,
     *     the replica uses the addresses that the cluster has reported before.
     * @return a builder
     */
    public static ReplicaBuilder at(String... urls) {
        return new ReplicaBuilder(Client.at(urls), null);
    }

    /**
     * Returns a collection with JSON texts as values.
     *
     * @param name the name of the collection, which does not have to exist yet
     * @return a live map, which is empty while the collection does not exist
     */
    public ReplicaMap<String> collection(String name) {
        return collection(name, Row.TEXT);
    }

    /**
     * Returns a collection with decoded values. Keep the map, for example in a field: each value is decoded only once,
     * but again if it is read through a map with another decoder. For each collection, {@code get} is fastest with the
     * decoder of the first call.
     *
     * @param name the name of the collection, which does not have to exist yet
     * @param decoder converts the JSON text of a value, for example
     *     {@code json -> mapper.readValue(json, Setting.class)}
     * @param <V> the type of the values, which must be immutable
     * @return a live map, which is empty while the collection does not exist
     */
    public <V> ReplicaMap<V> collection(String name, Decoder<V> decoder) {
        return new ReplicaMap<>(live::view, view -> view.copy.rows(name), live.newest.cachedValues(name, decoder),
            decoder, live::add, null, null);
    }

    /**
     * Returns the value of a key, and opens it with {@link ReplicaBuilder#decrypter(Decrypter)} if it is sealed. Needs
     * no network. The replica keeps only the sealed value, in memory and on disk.
     *
     * @param collection the name of the collection
     * @param key the key
     * @return the JSON text of the value, or null if the key does not exist
     * @throws ChangewellException {@code UNSEAL_FAILED} if the value was moved or changed, or has other recipients
     */
    public String unseal(String collection, String key) {
        return unseal(collection, key, view());
    }

    /**
     * Like {@link #unseal(String, String)}, at the revision of a view.
     *
     * @param collection the name of the collection
     * @param key the key
     * @param view the view, from {@link #view()}
     * @return the JSON text of the value, or null if the key does not exist
     */
    public String unseal(String collection, String key, View view) {
        return view.unseal(collection, key);
    }

    /**
     * Returns all collections at the current revision. This method takes no lock and copies nothing.
     *
     * @return a view that never changes
     */
    public View view() {
        return live.view();
    }

    /**
     * Returns the ring that {@link ReplicaBuilder#rings(String)} has picked.
     *
     * @return the full name of the ring, or an empty result if this host reads the tenant itself
     */
    public Optional<String> ring() {
        return Optional.ofNullable(ring);
    }

    /**
     * Returns the state of the replica, for example for a health check.
     *
     * @return the status at this moment
     */
    public Status status() {
        return live.status();
    }

    /**
     * Waits until the replica contains a write.
     *
     * @param revision the revision that the write returned
     * @return a future that completes when the maps contain all changes up to this revision, and fails with the code
     *     {@code CLOSED} when the replica is closed. Use {@code orTimeout} to limit the waiting time.
     */
    public CompletableFuture<Void> reached(long revision) {
        return live.reached(revision);
    }

    /**
     * Reports that the program has applied all changes up to a revision, and withdraws a rejection up to this revision.
     * With {@link ReplicaBuilder#confirmManually()}, call this method for the first view and for each step.
     *
     * @param revision the revision of a view or step
     */
    public void confirm(long revision) {
        if (live.consumer != null) live.consumer.confirm(revision);
        live.onApplied.run();
        reporter.request();
    }

    /**
     * Reports that the program cannot use the data of a revision. The copy does not change. The rejection lasts until
     * the next step, or with {@link ReplicaBuilder#confirmManually()} until {@link #confirm(long)}.
     *
     * @param revision the revision of a view or step
     * @param reason everyone who can read the tenant sees its first 1,000 characters
     */
    public void reject(long revision, String reason) {
        if (live.consumer != null) live.consumer.reject(revision, reason);
        reporter.request();
    }

    /**
     * Reports that the program ends because of an error, and closes the replica. The consumer stays listed as failed.
     *
     * @param revision the revision of the data with which the program has failed
     * @param reason everyone who can read the tenant sees its first 1,000 characters
     */
    public void fail(long revision, String reason) {
        if (live.consumer != null) live.consumer.reject(revision, reason);
        close(ConsumerState.Ending.FAILED);
    }

    /** Ends the calls of a listener when it is closed. */
    public interface Registration extends AutoCloseable {
        /** Removes the listener. A call that has already started continues. */
        @Override
        void close();
    }

    /**
     * Adds a listener for changes. The listener runs on its own thread, one call at a time. The maps already contain
     * the changes of the step. A slow listener delays only itself: if 100 steps wait for it, the newest ones are
     * merged.
     *
     * <p>The replica confirms a step when all listeners have returned. After an exception, it reports a rejection with
     * the message, until the listener succeeds with a step that changes one of the same keys. With
     * {@link ReplicaBuilder#confirmManually()}, it only logs the exception.
     *
     * @param listener receives the steps that follow
     * @return removes the listener when it is closed
     */
    public Registration onChange(Consumer<Step> listener) {
        return new StepListener(live, listener);
    }

    private static final class StepListener implements Registration {
        private final LiveCopy live;
        private final Consumer<Step> listener;
        private final Mailbox<Step> mailbox = new Mailbox<>(Changes.WAITING_MAX, Step::merge, this::deliver, null);

        StepListener(LiveCopy live, Consumer<Step> listener) {
            this.live = live;
            this.listener = listener;
            mailbox.request(Long.MAX_VALUE);
            live.subscribeToSteps(mailbox);
        }

        private void deliver(Step step) {
            live.deliver(mailbox, step, listener);
        }

        @Override
        public void close() {
            live.unsubscribeFromSteps(mailbox, false);
            mailbox.cancel();
        }
    }

    /**
     * Adds a listener for the status. It is called when the state, the problem or the storage problem changes, but not
     * for new revisions. A slow listener gets only the newest status.
     *
     * @param listener receives the new status
     * @return removes the listener when it is closed
     */
    public Registration onStatus(Consumer<Status> listener) {
        Mailbox<Status> mailbox = new Mailbox<>(1, (older, newer) -> newer, listener, null);
        mailbox.request(Long.MAX_VALUE);
        live.subscribe(live.statusReceivers, mailbox);
        return () -> {
            live.statusReceivers.remove(mailbox);
            mailbox.cancel();
        };
    }

    /**
     * Returns the changes as a reactive stream. A subscriber gets the steps after its subscription. If 100 steps wait
     * for a slow subscriber, the newest ones are merged. The stream completes when the replica is closed. As for
     * {@link #onChange(Consumer)}, the replica confirms a step when {@code onNext} has returned.
     *
     * @return a publisher for any number of subscribers
     */
    public Flow.Publisher<Step> changes() {
        return Changes.of(live);
    }

    /**
     * Sets a key on the server. To read the new value from this replica, wait for {@link #reached(long)}.
     *
     * @param collection the name of the collection
     * @param key the key
     * @param json the new value as JSON text
     * @return the revision of the write
     * @throws IllegalArgumentException if the text is not valid JSON
     * @see Client#put(String, String, String, String)
     */
    public CompletableFuture<Long> put(String collection, String key, String json) {
        return put(collection, key, json, WriteOptions.DEFAULT);
    }

    /**
     * Sets a key on the server with a condition or limit.
     *
     * @param collection the name of the collection
     * @param key the key
     * @param json the new value as JSON text
     * @param options the condition, idempotency key and timeout
     * @return the revision of the write
     * @throws IllegalArgumentException if the text is not valid JSON
     */
    public CompletableFuture<Long> put(String collection, String key, String json, WriteOptions options) {
        return put(collection, key, json, options, null);
    }

    /**
     * Sets a key that expires.
     *
     * @param collection the name of the collection
     * @param key the key
     * @param json the new value as JSON text
     * @param options the condition, idempotency key, message and timeout
     * @param expiry the time to live or the lease; null makes the key permanent
     * @return the revision of the write
     * @throws IllegalArgumentException if the text is not valid JSON
     */
    public CompletableFuture<Long> put(
            String collection, String key, String json, WriteOptions options, Expiry expiry) {
        Objects.requireNonNull(json);
        return write(options,
            reference -> client.writer.write(tenant, reference, collection, key, json, options, expiry, false));
    }

    /**
     * Sets a key for a time. Then its permanent value returns, or the key is deleted if it
     * has none. Needs cluster version 3.
     *
     * @param collection the name of the collection
     * @param key the key
     * @param json the new value as JSON text
     * @param options the condition, idempotency key, message and timeout
     * @param ttl the time to live, up to 365 days; rounded up to whole seconds
     * @return the revision of the write
     * @throws IllegalArgumentException if the text is not valid JSON, or if the time is not positive
     */
    public CompletableFuture<Long> putFor(
            String collection, String key, String json, WriteOptions options, Duration ttl) {
        Objects.requireNonNull(json);
        Expiry expiry = Expiry.after(ttl);
        return write(options,
            reference -> client.writer.write(tenant, reference, collection, key, json, options, expiry, true));
    }

    /**
     * Changes a part of a value on the server, atomically. With {@link ReplicaBuilder#inherit()}, a patch of an
     * inherited value stores the result as an override.
     *
     * @param collection the name of the collection
     * @param key the key
     * @param json an object is a JSON Merge Patch (RFC 7396), and an array is a JSON Patch (RFC 6902)
     * @return the revision of the write
     * @throws IllegalArgumentException if the text is not a JSON object or array
     * @see Client#patch(String, String, String, String)
     */
    public CompletableFuture<Long> patch(String collection, String key, String json) {
        return patch(collection, key, json, WriteOptions.DEFAULT);
    }

    /**
     * Changes a part of a value on the server with a condition or limit.
     *
     * @param collection the name of the collection
     * @param key the key
     * @param json an object is a JSON Merge Patch (RFC 7396), and an array is a JSON Patch (RFC 6902)
     * @param options the condition, idempotency key, message and timeout
     * @return the revision of the write
     * @throws IllegalArgumentException if the text is not a JSON object or array
     */
    public CompletableFuture<Long> patch(String collection, String key, String json, WriteOptions options) {
        return patch(collection, key, json, options, null);
    }

    /**
     * Changes a part of a value, and its expiry.
     *
     * @param collection the name of the collection
     * @param key the key
     * @param json an object is a JSON Merge Patch (RFC 7396), and an array is a JSON Patch (RFC 6902)
     * @param options the condition, idempotency key, message and timeout
     * @param expiry the time to live or the lease; null keeps the expiry of the key
     * @return the revision of the write
     * @throws IllegalArgumentException if the text is not a JSON object or array
     */
    public CompletableFuture<Long> patch(
            String collection, String key, String json, WriteOptions options, Expiry expiry) {
        return write(options,
            reference -> client.patch(reference, collection, key, json, options, expiry, false, inherit));
    }

    /**
     * Changes a part of a value for a time. Then its permanent value returns, or the key is deleted if it
     * has none. Needs cluster version 3.
     *
     * @param collection the name of the collection
     * @param key the key
     * @param json an object is a JSON Merge Patch (RFC 7396), and an array is a JSON Patch (RFC 6902)
     * @param options the condition, idempotency key, message and timeout
     * @param ttl the time to live, up to 365 days; rounded up to whole seconds
     * @return the revision of the write
     * @throws IllegalArgumentException if the text is not a JSON object or array, or if the time is not positive
     */
    public CompletableFuture<Long> patchFor(
            String collection, String key, String json, WriteOptions options, Duration ttl) {
        Expiry expiry = Expiry.after(ttl);
        return write(options,
            reference -> client.patch(reference, collection, key, json, options, expiry, true, inherit));
    }

    /**
     * Deletes a key on the server. The write fails with {@code KEY_NOT_FOUND} if the key does not exist.
     *
     * @param collection the name of the collection
     * @param key the key
     * @return the revision of the write
     */
    public CompletableFuture<Long> delete(String collection, String key) {
        return delete(collection, key, WriteOptions.DEFAULT);
    }

    /**
     * Deletes a key on the server with a condition or limit.
     *
     * @param collection the name of the collection
     * @param key the key
     * @param options the condition, idempotency key and timeout
     * @return the revision of the write
     */
    public CompletableFuture<Long> delete(String collection, String key, WriteOptions options) {
        return write(options,
            reference -> client.writer.write(tenant, reference, collection, key, null, options, null, false));
    }

    /**
     * Returns the client of this replica, for transactions, leases and locks, and for writes to other tenants.
     *
     * @return a client with the same nodes and credentials
     */
    public Client client() {
        return client;
    }

    /** @param send sends the write to the tenant with the given name or id */
    private CompletableFuture<Long> write(WriteOptions options, Function<String, CompletableFuture<Long>> send) {
        Edit.Identity identity = live.view().copy.identity;
        String id = identity == null || ring != null ? tenant : identity.tenantId();
        // The id stays the same when the tenant is renamed. However, while no node confirms the copy, the URL can lead
        // to another cluster, in which the id belongs to another tenant.
        boolean usesId = live.status().state() == Status.State.CURRENT;
        CompletableFuture<Long> first = send.apply(usesId ? id : tenant);
        if (options.idempotencyKey() == null) return first;
        // The server accepts a known idempotency key only with an identical write. An earlier call may have used the
        // name instead of the id, or the reverse. The second request writes nothing, because the key is known.
        return first.exceptionallyCompose(error -> ChangewellException.of(error).code().equals("IDEMPOTENCY_KEY_REUSED")
            ? send.apply(usesId ? tenant : id) : first);
    }

    /**
     * Ends the connection and stores the newest data. The maps stay readable, and writes still work. Further calls have
     * no effect.
     */
    @Override
    public void close() {
        close(ConsumerState.Ending.STOPPED);
    }

    private void close(ConsumerState.Ending ending) {
        CompletableFuture<Void> reported = reporter.close(ending);
        live.close();
        if (thread != null) thread.interrupt();
        if (prober != null) prober.stop();
        reported.join();
    }
}
