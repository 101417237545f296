package io.changewell.client;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Consumer;
import java.util.function.Function;

/**
 * Controls a {@link Replica} that needs no node, for tests and laptops. The replica uses no network and no disk, and
 * its writes and locks fail with the code {@code LOCAL_REPLICA}.
 *
 * <pre>{@code
 * try (LocalReplica local = LocalReplica.of(Map.of("web", Map.of("workers", "4")))) {
 *     Service service = new Service(local.replica());
 *     local.set("web", "workers", "8");
 * }
 * }</pre>
 */
public final class LocalReplica implements AutoCloseable {
    private static final String TENANT = "local";

    private final Replica replica;

    private LocalReplica(Replica replica) {
        this.replica = replica;
    }

    /**
     * Creates a replica that is {@code CURRENT}.
     *
     * @param values the JSON texts by collection and key
     * @return the handle of the replica
     * @throws IllegalArgumentException if a text is not valid JSON
     */
    public static LocalReplica of(Map<String, Map<String, String>> values) {
        return of(values, builder -> {});
    }

    /**
     * Creates a replica with a validator or a decrypter.
     *
     * @param values the JSON texts by collection and key
     * @param options configures the replica; settings for connections, folders, rings and reports have no effect
     * @return the handle of the replica
     * @throws ChangewellException {@code REJECTED} if the validator rejects the values
     * @throws IllegalArgumentException if a text is not valid JSON
     */
    public static LocalReplica of(Map<String, Map<String, String>> values, Consumer<ReplicaBuilder> options) {
        ReplicaBuilder given = Replica.at();
        options.accept(given);
        LocalReplica local = new LocalReplica(new Replica(Client.offline(),
            Replica.at().tenant(TENANT).withoutReports().validator(given.validator).decrypter(given.decrypter)));
        List<Edit> edits = new ArrayList<>(List.of(new Edit.Identity(TENANT, TENANT, TENANT)));
        values.forEach((collection, texts) -> {
            edits.add(new Edit.Reset(collection, true));
            texts.forEach((key, json) -> edits.add(put(collection, key, json, 1)));
        });
        local.change(revision -> edits);
        return local;
    }

    /**
     * Reads the values of one collection.
     *
     * @param file a JSON object with a member for each key, as {@code changewell export} writes it
     * @param collection the name of the collection
     * @return the values for {@link #of(Map)}
     * @throws IllegalArgumentException if the file is unreadable or invalid
     */
    public static Map<String, Map<String, String>> read(Path file, String collection) {
        return parse(file, texts -> Map.of(collection, texts));
    }

    /**
     * Reads the values of several collections.
     *
     * @param file a JSON object that has an object for each collection
     * @return the values for {@link #of(Map)}
     * @throws IllegalArgumentException if the file is unreadable or invalid
     */
    public static Map<String, Map<String, String>> read(Path file) {
        return parse(file, texts -> {
            Map<String, Map<String, String>> values = new LinkedHashMap<>();
            texts.forEach((name, text) -> {
                if (!text.startsWith("{")) {
                    throw new IllegalArgumentException("The member " + Json.quote(name) + " is not an object. "
                        + "If the file has only one collection, pass its name.");
                }
                values.put(name, Json.memberTexts(text));
            });
            return values;
        });
    }

    private static <T> T parse(Path file, Function<Map<String, String>, T> convert) {
        try {
            return convert.apply(Json.memberTexts(Files.readString(file).replaceFirst("^\uFEFF", "")));
        } catch (IOException error) {
            throw new IllegalArgumentException("Cannot read " + file + " as UTF-8: " + error, error);
        } catch (IllegalArgumentException error) {
            throw new IllegalArgumentException("Cannot use " + file + ". " + error.getMessage(), error);
        }
    }

    /**
     * Returns the replica for the code under test.
     *
     * @return the same object at each call
     */
    public Replica replica() {
        return replica;
    }

    /**
     * Sets a key in a new revision. Returns when the listeners have finished, unless a listener calls this method.
     *
     * @param collection the name of the collection, which is created if it does not exist
     * @param key the key
     * @param json the new value as JSON text
     * @throws ChangewellException {@code REJECTED} if the validator rejects the change, which is then dropped, or if
     *     a listener fails
     * @throws IllegalArgumentException if the text is not valid JSON
     */
    public void set(String collection, String key, String json) {
        change(revision -> List.of(put(collection, key, json, revision)));
    }

    /**
     * Like {@link #set}, but deletes a key if it exists.
     *
     * @param collection the name of the collection
     * @param key the key
     * @throws ChangewellException {@code REJECTED} if the validator rejects the change, which is then dropped, or if
     *     a listener fails
     */
    public void delete(String collection, String key) {
        change(revision -> List.of(new Edit.Put(collection, key, null)));
    }

    private static Edit put(String collection, String key, String json, long revision) {
        if (collection.isEmpty() || key.isEmpty()) throw new IllegalArgumentException("A name must not be empty.");
        try {
            Json.check(Objects.requireNonNull(json, "Pass \"null\" for the JSON value null."));
        } catch (IllegalArgumentException error) {
            throw new IllegalArgumentException("Cannot use the value of " + collection + "/" + key + ". "
                + error.getMessage() + " A string needs quotation marks.", error);
        }
        return new Edit.Put(collection, key, new Row(json.strip(), revision, System.currentTimeMillis()));
    }

    private void change(Function<Long, List<Edit>> editsAt) {
        LiveCopy live = replica.live;
        synchronized (this) {
            if (live.isClosed()) throw LiveCopy.closed();
            Copy copy = live.view().copy;
            long revision = copy.revision + 1;
            Rejection rejection = live.offer(copy.apply(editsAt.apply(revision), revision), Trial.NONE, false);
            if (rejection != null) throw rejection.problem();
        }
        if (Mailbox.isWorker()) return;
        live.stepReceivers.forEach(mailbox -> mailbox.idle().join());
        Throwable failure = live.unreportedFailure.getAndSet(null);
        if (failure != null) throw new ChangewellException("REJECTED", "A listener failed: " + failure, failure);
    }

    /** Closes the replica. */
    @Override
    public void close() {
        replica.close();
    }
}
