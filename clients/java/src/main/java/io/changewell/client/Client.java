package io.changewell.client;

import java.net.http.HttpRequest;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.StringJoiner;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;

/**
 * Writes to a cluster without a local copy of the data. A client needs no {@code close}.
 *
 * <p>Each write has an idempotency key. The client repeats failed requests on all nodes until the time limit, and the
 * server applies each write only once. Writes that are sent at the same time share requests.
 *
 * <p>The futures of this class fail with a {@link ChangewellException}. Actions that depend on a future must not block,
 * unless they are added with a method such as {@code thenApplyAsync}.
 */
public final class Client {
    private static final String INHERIT = "?inherit=true";

    final Http http;
    final Writer writer;

    private Client(Http http) {
        this.http = http;
        this.writer = new Writer(http);
    }

    /** Returns a client whose calls fail at once. */
    static Client offline() {
        return new Client(new Http(new Nodes(List.of("http://local.invalid")), () -> null, null));
    }

    /**
     * Starts the configuration of a client.
     *
     * @param urls the URLs of one or more nodes, such as {@code https://cw-1.example:9000}
     * @return a builder
     */
    public static Builder at(String... urls) {
        return new Builder(List.of(urls));
    }

    /** Configures the connections of a client. */
    public static final class Builder {
        /** Each field is null until it is set. */
        List<String> urls;
        Callable<String> token;
        /** The Authorization header for a password. */
        String basic;
        Path ca;
        Path certificate;
        private Path key;

        Builder(List<String> urls) {
            this.urls = urls;
        }

        Builder copy() {
            Builder copy = new Builder(urls);
            copy.token = token;
            copy.basic = basic;
            copy.ca = ca;
            copy.certificate = certificate;
            copy.key = key;
            return copy;
        }

        /**
         * Sets a user name and a password, which count if there is no token.
         *
         * @param name the name of the user
         * @param password the password
         * @return this builder
         */
        public Builder user(String name, String password) {
            basic = Node.basic(name + ":" + password);
            return this;
        }

        /**
         * Sets the bearer token.
         *
         * @param source returns the token; called before each request, so the token can change
         * @return this builder
         */
        public Builder token(Callable<String> source) {
            token = source;
            return this;
        }

        /**
         * Reads the bearer token from a file before each request, instead of {@link #token(Callable)}.
         *
         * @param path a file that can change; while it is missing or empty, the client keeps the last token
         * @return this builder
         */
        public Builder tokenFile(Path path) {
            return token(new TokenFile(path));
        }

        /**
         * Sets the CAs that the client trusts. The default is the CAs of Java.
         *
         * @param pem a PEM file with one or more certificates; the client notices when it changes
         * @return this builder
         */
        public Builder ca(Path pem) {
            ca = pem;
            return this;
        }

        /**
         * Sets the client certificate.
         *
         * @param certificatePem a PEM file with the certificate, followed by intermediate certificates
         * @param keyPem a PEM file with the private key in PKCS #8, PKCS #1 or SEC 1 format, without a passphrase
         * @return this builder
         * @throws IllegalArgumentException if one of the files is null
         */
        public Builder certificate(Path certificatePem, Path keyPem) {
            if (certificatePem == null || keyPem == null) {
                throw new IllegalArgumentException("Pass the certificate and its private key.");
            }
            certificate = certificatePem;
            key = keyPem;
            return this;
        }

        /**
         * Creates the client. It connects with the first request.
         *
         * @return the client
         * @throws IllegalArgumentException if there is no URL, or if a URL is invalid
         */
        public Client build() {
            Callable<String> source = token == null ? () -> null : token;
            return new Client(new Http(new Nodes(urls, basic), source, new Tls(ca, certificate, key)));
        }
    }

    /**
     * Reads the latest value of a key.
     *
     * @param tenant the name or id of the tenant
     * @param collection the name of the collection
     * @param key the key
     * @return the entry with its JSON text as the value; null if the key does not exist
     */
    public CompletableFuture<Versioned<String>> get(String tenant, String collection, String key) {
        return orNull(call(keyPath(tenant, collection, key), null, WriteOptions.DEFAULT).thenApply(Client::entry));
    }

    /**
     * Reads the latest value of a key, or the value that the nearest ancestor shares if the tenant has none.
     *
     * @param tenant the name or id of the tenant
     * @param collection the name of the collection
     * @param key the key
     * @return the value with its source and expiry; null if the key does not exist
     */
    public CompletableFuture<Effective> getEffective(String tenant, String collection, String key) {
        return orNull(call(keyPath(tenant, collection, key) + INHERIT, null, WriteOptions.DEFAULT).thenApply(text -> {
            Map<String, Object> members = FeedLine.membersOf(text);
            return new Effective(entry(text), (String) members.get("from"), Expiry.of(members));
        }));
    }

    private static <T> CompletableFuture<T> orNull(CompletableFuture<T> read) {
        return read.exceptionallyCompose(error -> {
            ChangewellException problem = ChangewellException.of(error);
            return problem.code().equals("KEY_NOT_FOUND")
                ? CompletableFuture.completedFuture(null) : CompletableFuture.failedFuture(problem);
        });
    }

    static String keysPath(String tenant, String collection) {
        return "/tenants/" + Http.escape(tenant) + "/collections/" + Http.escape(collection) + "/keys";
    }

    private static String keyPath(String tenant, String collection, String key) {
        return keysPath(tenant, collection) + "/" + Http.escape(key);
    }

    private static Versioned<String> entry(String response) {
        Map<String, Object> members = FeedLine.membersOf(response);
        String text = FeedLine.dataOf(response);
        return new Versioned<>(
            text, text, (Long) members.get("revision"), Instant.parse((String) members.get("timestamp")));
    }

    /**
     * Sets a key. Writes of the same key are applied in the order of the calls.
     *
     * @param tenant the name or id of the tenant
     * @param collection the name of the collection
     * @param key the key
     * @param json the new value as JSON text
     * @return the revision of the write
     * @throws IllegalArgumentException if the text is not valid JSON
     */
    public CompletableFuture<Long> put(String tenant, String collection, String key, String json) {
        return put(tenant, collection, key, json, WriteOptions.DEFAULT);
    }

    /**
     * Sets a key with a condition or limit.
     *
     * @param tenant the name or id of the tenant
     * @param collection the name of the collection
     * @param key the key
     * @param json the new value as JSON text
     * @param options the condition, idempotency key and timeout
     * @return the revision of the write
     * @throws IllegalArgumentException if the text is not valid JSON
     */
    public CompletableFuture<Long> put(
            String tenant, String collection, String key, String json, WriteOptions options) {
        return put(tenant, collection, key, json, options, null);
    }

    /**
     * Sets a key that expires.
     *
     * @param tenant the name or id of the tenant
     * @param collection the name of the collection
     * @param key the key
     * @param json the new value as JSON text
     * @param options the condition, idempotency key, message and timeout
     * @param expiry the time to live or the lease; null makes the key permanent
     * @return the revision of the write
     * @throws IllegalArgumentException if the text is not valid JSON
     */
    public CompletableFuture<Long> put(
            String tenant, String collection, String key, String json, WriteOptions options, Expiry expiry) {
        return writer.write(tenant, tenant, collection, key, Objects.requireNonNull(json), options, expiry, false);
    }

    /**
     * Sets a key for a time. Then its permanent value returns, or the key is deleted if it
     * has none. Needs cluster version 3.
     *
     * @param tenant the name or id of the tenant
     * @param collection the name of the collection
     * @param key the key
     * @param json the new value as JSON text
     * @param options the condition, idempotency key, message and timeout
     * @param ttl the time to live, up to 365 days; rounded up to whole seconds
     * @return the revision of the write
     * @throws IllegalArgumentException if the text is not valid JSON, or if the time is not positive
     */
    public CompletableFuture<Long> putFor(
            String tenant, String collection, String key, String json, WriteOptions options, Duration ttl) {
        Objects.requireNonNull(json);
        return writer.write(tenant, tenant, collection, key, json, options, Expiry.after(ttl), true);
    }

    /**
     * Changes a part of a value, atomically. The server applies the patch to the current value, so concurrent patches
     * lose no update. The write fails with {@code KEY_NOT_FOUND} if the key does not exist, and with
     * {@code PATCH_FAILED} if the patch does not fit the value. To apply a patch after another write, wait for that
     * write first.
     *
     * @param tenant the name or id of the tenant
     * @param collection the name of the collection
     * @param key the key
     * @param json an object is a JSON Merge Patch (RFC 7396), and an array is a JSON Patch (RFC 6902)
     * @return the revision of the write
     * @throws IllegalArgumentException if the text is not a JSON object or array
     */
    public CompletableFuture<Long> patch(String tenant, String collection, String key, String json) {
        return patch(tenant, collection, key, json, WriteOptions.DEFAULT);
    }

    /**
     * Changes a part of a value with a condition or limit.
     *
     * @param tenant the name or id of the tenant
     * @param collection the name of the collection
     * @param key the key
     * @param json an object is a JSON Merge Patch (RFC 7396), and an array is a JSON Patch (RFC 6902)
     * @param options the condition, idempotency key, message and timeout
     * @return the revision of the write
     * @throws IllegalArgumentException if the text is not a JSON object or array
     */
    public CompletableFuture<Long> patch(
            String tenant, String collection, String key, String json, WriteOptions options) {
        return patch(tenant, collection, key, json, options, null);
    }

    /**
     * Changes a part of a value, and its expiry.
     *
     * @param tenant the name or id of the tenant
     * @param collection the name of the collection
     * @param key the key
     * @param json an object is a JSON Merge Patch (RFC 7396), and an array is a JSON Patch (RFC 6902)
     * @param options the condition, idempotency key, message and timeout
     * @param expiry the time to live or the lease; null keeps the expiry of the key
     * @return the revision of the write
     * @throws IllegalArgumentException if the text is not a JSON object or array
     */
    public CompletableFuture<Long> patch(
            String tenant, String collection, String key, String json, WriteOptions options, Expiry expiry) {
        return patch(tenant, collection, key, json, options, expiry, false, false);
    }

    /**
     * Changes a part of a value for a time. Then its permanent value returns, or the key is deleted if it
     * has none. Needs cluster version 3.
     *
     * @param tenant the name or id of the tenant
     * @param collection the name of the collection
     * @param key the key
     * @param json an object is a JSON Merge Patch (RFC 7396), and an array is a JSON Patch (RFC 6902)
     * @param options the condition, idempotency key, message and timeout
     * @param ttl the time to live, up to 365 days; rounded up to whole seconds
     * @return the revision of the write
     * @throws IllegalArgumentException if the text is not a JSON object or array, or if the time is not positive
     */
    public CompletableFuture<Long> patchFor(
            String tenant, String collection, String key, String json, WriteOptions options, Duration ttl) {
        return patch(tenant, collection, key, json, options, Expiry.after(ttl), true, false);
    }

    /** @param inherit if true, a patch of an inherited value stores the result as an override */
    CompletableFuture<Long> patch(String tenant, String collection, String key, String json, WriteOptions options,
            Expiry expiry, boolean keepPrevious, boolean inherit) {
        Json.check(json);
        char first = json.strip().charAt(0);
        if (first != '{' && first != '[') {
            throw new IllegalArgumentException(
                "The patch must be an object or an array. Use put() to replace the whole value.");
        }
        String type = first == '{' ? "application/merge-patch+json" : "application/json-patch+json";
        StringJoiner query = new StringJoiner("&", "?", "").setEmptyValue("");
        if (inherit) query.add("inherit=true");
        if (options.message() != null) query.add("message=" + Http.escape(options.message()));
        if (expiry != null) query.add(expiry.parameter());
        if (keepPrevious) query.add("keepPrevious=true");
        Body body = new Body("PATCH", type, json, options.ifRevision());
        return call(keyPath(tenant, collection, key) + query, body, options)
            .thenApply(response -> Json.revisionOf(FeedLine.membersOf(response)));
    }

    /**
     * Deletes a key. The write fails with {@code KEY_NOT_FOUND} if the key does not exist.
     *
     * @param tenant the name or id of the tenant
     * @param collection the name of the collection
     * @param key the key
     * @return the revision of the write
     */
    public CompletableFuture<Long> delete(String tenant, String collection, String key) {
        return delete(tenant, collection, key, WriteOptions.DEFAULT);
    }

    /**
     * Deletes a key with a condition or limit.
     *
     * @param tenant the name or id of the tenant
     * @param collection the name of the collection
     * @param key the key
     * @param options the condition, idempotency key and timeout
     * @return the revision of the write
     */
    public CompletableFuture<Long> delete(String tenant, String collection, String key, WriteOptions options) {
        return writer.write(tenant, tenant, collection, key, null, options, null, false);
    }

    /**
     * Compares revisions and applies several changes, either all or none.
     *
     * @param json the body of {@code POST /transactions}
     * @return the JSON text of the response
     */
    public CompletableFuture<String> transaction(String json) {
        return transaction(json, WriteOptions.DEFAULT);
    }

    /**
     * Runs a transaction with the given idempotency key and timeout. The other options have no effect.
     *
     * @param json the body of {@code POST /transactions}
     * @param options the idempotency key and timeout
     * @return the JSON text of the response
     */
    public CompletableFuture<String> transaction(String json, WriteOptions options) {
        return call("/transactions", new Body("POST", "application/json", Objects.requireNonNull(json), null), options);
    }

    /**
     * Grants a lease, which renews itself until it is closed.
     *
     * @param ttl the time for which the lease outlasts its last renewal, up to one day; rounded up to whole seconds
     * @return the lease
     * @throws IllegalArgumentException if the time is not positive
     */
    public CompletableFuture<Lease> lease(Duration ttl) {
        return lease(ttl, null);
    }

    /**
     * Grants a lease with a description.
     *
     * @param ttl the time for which the lease outlasts its last renewal, up to one day; rounded up to whole seconds
     * @param description up to 200 characters for the list of leases, or null
     * @return the lease
     * @throws IllegalArgumentException if the time is not positive
     */
    public CompletableFuture<Lease> lease(Duration ttl, String description) {
        return Lease.grant(http, ttl, description);
    }

    /**
     * Lists the leases of this identity, or all leases for an administrator.
     *
     * @return an unmodifiable list
     */
    public CompletableFuture<List<LeaseStatus>> leases() {
        return LeaseStatus.list(http);
    }

    /**
     * Waits for a lock. Waiters get the lock in the order of their arrival. A waiter that loses its lease, for example
     * during an outage, joins the queue again. To stop waiting, call {@code cancel} or {@code orTimeout} on the future
     * that this method returns.
     *
     * @param tenant the name or id of the tenant
     * @param collection the name of the collection
     * @param name the name of the lock
     * @return the lock; close it to release it
     */
    public CompletableFuture<FencedLock> lock(String tenant, String collection, String name) {
        return lock(tenant, collection, name, LockOptions.DEFAULT);
    }

    /**
     * Waits for a lock, with another time or value.
     *
     * @param tenant the name or id of the tenant
     * @param collection the name of the collection
     * @param name the name of the lock
     * @param options the time of the lease and the value of the key
     * @return the lock; close it to release it
     */
    public CompletableFuture<FencedLock> lock(String tenant, String collection, String name, LockOptions options) {
        return Contender.start(new LockQueue(this, tenant, collection, name), options, true);
    }

    /**
     * Acquires a lock only if it is free.
     *
     * @param tenant the name or id of the tenant
     * @param collection the name of the collection
     * @param name the name of the lock
     * @param options the time of the lease and the value of the key
     * @return the lock, or null if another contender is first
     */
    public CompletableFuture<FencedLock> tryLock(String tenant, String collection, String name, LockOptions options) {
        return Contender.start(new LockQueue(this, tenant, collection, name), options, false);
    }

    /**
     * Returns an election. This method sends no request.
     *
     * @param tenant the name or id of the tenant
     * @param collection the name of the collection
     * @param name the name of the election
     * @return an object to campaign, and to read the leader
     */
    public Election election(String tenant, String collection, String name) {
        return new Election(new LockQueue(this, tenant, collection, name));
    }

    /** The content of a write. {@code ifRevision} is null if the write has no condition. */
    private record Body(String method, String type, String json, Long ifRevision) {}

    /** Sends a write, or a GET request if there is no body. */
    private CompletableFuture<String> call(String path, Body body, WriteOptions options) {
        Retries.Pending<String> pending = new Retries.Pending<>(options.timeout());
        String idempotencyKey = Writer.idempotencyKey(options);
        return Retries.call(http.nodes, pending, node -> {
            try (Response response = http.sendShort(node, request(node, path, body, idempotencyKey, pending))) {
                if (body == null && path.endsWith(INHERIT)) response.checkInherited();
                if (response.status >= 300) throw response.problem();
                String text = response.text().strip();
                Json.revisionOf(FeedLine.membersOf(text));
                return text;
            }
        });
    }

    private HttpRequest.Builder request(
            Node node, String path, Body body, String idempotencyKey, Retries.Pending<?> pending) {
        HttpRequest.Builder request = http.request(node, path);
        if (body == null) return request;
        if (body.ifRevision != null) request.header("If-Match", "\"" + body.ifRevision + "\"");
        byte[] bytes = Json.encode(body.json);
        return request.header("Content-Type", body.type).header("Idempotency-Key", idempotencyKey)
            .method(body.method, new LateBody(bytes.length, () -> pending.sending() ? bytes : new byte[0]));
    }
}
