package io.changewell.client.contract;

import io.changewell.client.Change;
import io.changewell.client.ChangewellException;
import io.changewell.client.Client;
import io.changewell.client.Effective;
import io.changewell.client.Expiry;
import io.changewell.client.Index;
import io.changewell.client.Json;
import io.changewell.client.LocalReplica;
import io.changewell.client.Replica;
import io.changewell.client.ReplicaBuilder;
import io.changewell.client.ReplicaMap;
import io.changewell.client.Status;
import io.changewell.client.Step;
import io.changewell.client.Versioned;
import io.changewell.client.View;
import io.changewell.client.Violation;
import io.changewell.client.WriteOptions;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;

/** Executes the calls of the contract suite. The protocol is in clients/contract/README.md. */
public final class Adapter {
    private static final PrintStream OUT = new PrintStream(System.out, false, StandardCharsets.UTF_8);
    private static final Map<String, Session> SESSIONS = new ConcurrentHashMap<>();

    /** One replica with the steps that the suite has not read yet. */
    private static final class Session {
        final CompletableFuture<Replica> opened;
        final BlockingQueue<Step> steps = new LinkedBlockingQueue<>();
        final Map<String, ReplicaMap<Object>> maps = new ConcurrentHashMap<>();
        final Map<String, Index<String, Object>> indexes = new ConcurrentHashMap<>();
        final List<Long> validated;
        final CompletableFuture<Void> resumed = new CompletableFuture<>();
        LocalReplica local;
        FakeProbe probe;
        FakeRequests requests;

        Session(CompletableFuture<Replica> opened, List<Long> validated) {
            this.validated = validated;
            this.opened = opened;
        }

        Replica replica() {
            return opened.join();
        }

        ReplicaMap<Object> map(String collection) {
            return maps.computeIfAbsent(collection, name -> replica().collection(name, Json::read));
        }
    }

    /** The parameters of one call. */
    record Call(Map<?, ?> members) {
        String text(String name) {
            return (String) members.get(name);
        }

        String[] texts(String name) {
            return ((List<?>) members.get(name)).toArray(String[]::new);
        }

        @SuppressWarnings("unchecked")
        <V> Map<String, V> map(String name) {
            return (Map<String, V>) members.get(name);
        }

        long number(String name) {
            return (Long) members.get(name);
        }

        boolean has(String name) {
            return members.containsKey(name);
        }

        Session session() {
            return SESSIONS.get(text("replica"));
        }

        Replica replica() {
            return session().replica();
        }
    }

    private Adapter() {}

    public static void main(String[] args) throws IOException {
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line; (line = in.readLine()) != null;) {
            Call call = new Call((Map<?, ?>) Json.read(line));
            if (call.text("call").equals("exit")) return;
            if (call.text("call").equals("crash")) throw new IllegalStateException("The adapter crashes.");
            // Sessions must exist when the next call arrives.
            boolean opens = List.of("open", "connect", "local").contains(call.text("call"));
            CompletableFuture<?> result = opens ? tryOpen(call)
                : CompletableFuture.supplyAsync(() -> {
                    try {
                        return run(call);
                    } catch (InterruptedException error) {
                        throw new IllegalStateException(error);
                    }
                }, task -> daemon(task).start());
            result.whenComplete((value, error) -> answer(call.number("id"), value, error));
        }
    }

    private static Thread daemon(Runnable task) {
        Thread thread = new Thread(task);
        thread.setDaemon(true);
        return thread;
    }

    private static void answer(long id, Object value, Throwable error) {
        Map<String, Object> answer = new LinkedHashMap<>();
        answer.put("id", id);
        if (error == null) answer.put("result", value);
        else {
            Throwable cause = error instanceof CompletionException ? error.getCause() : error;
            if (!(cause instanceof ChangewellException)) cause.printStackTrace();
            String code =
                cause instanceof ChangewellException problem ? problem.code() : cause.getClass().getSimpleName();
            List<Violation> violations = cause instanceof ChangewellException known ? known.violations() : List.of();
            answer.put("error", Map.of("code", code, "message", String.valueOf(cause.getMessage()),
                "violations", violations.stream().map(Adapter::violation).toList()));
        }
        synchronized (OUT) {
            OUT.println(json(answer));
            OUT.flush();
        }
    }

    private static Map<String, Object> violation(Violation each) {
        Map<String, Object> result = new LinkedHashMap<>(Map.of("tenant", each.tenant(),
            "collection", each.collection(), "key", each.key(), "pointer", each.pointer(), "rule", each.rule(),
            "message", each.message(), "pattern", each.pattern(), "from", each.from()));
        if (each.excerpt() == null) result.put("value", each.value());
        else result.put("excerpt", each.excerpt());
        return result;
    }

    private static void configure(ReplicaBuilder builder, Call consumer) {
        if (consumer.has("instance")) builder.consumer(consumer.text("name"), consumer.text("instance"));
        else if (consumer.has("name")) builder.consumer(consumer.text("name"));
        if (consumer.has("collections")) builder.consumerCollections(consumer.texts("collections"));
        if (consumer.has("manual")) builder.confirmManually();
        if (consumer.has("job")) builder.job();
    }

    private static Object fetch(Call call) {
        Effective found = Client.at(call.texts("urls")).build()
            .getEffective(call.text("tenant"), call.text("collection"), call.text("key")).join();
        if (found == null) return null;
        Versioned<String> entry = found.entry();
        return withExpiry(Map.of("text", entry.text(), "revision", entry.revision(), "from", found.from()),
            found.expiry());
    }

    private static Map<String, Object> withExpiry(Map<String, Object> members, Expiry expiry) {
        if (expiry == null) return members;
        Map<String, Object> result = new LinkedHashMap<>(members);
        if (expiry.expiresAt() != null) result.put("expiresAt", expiry.expiresAt().toEpochMilli());
        if (expiry.lease() != null) result.put("lease", expiry.lease());
        return result;
    }

    private static CompletableFuture<Object> tryOpen(Call call) {
        try {
            return call.text("call").equals("local") ? openLocal(call) : open(call);
        } catch (IllegalArgumentException | ChangewellException invalid) {
            return CompletableFuture.failedFuture(invalid);
        }
    }

    private static CompletableFuture<Object> open(Call call) {
        ReplicaBuilder builder = call.has("environment") ? Replica.builder(call.text("tenant"), call.map("environment"))
            : Replica.at(call.texts("urls")).tenant(call.text("tenant"));
        if (call.has("folder")) builder.folder(Path.of(call.text("folder")));
        if (call.has("token")) builder.token(() -> call.text("token"));
        if (call.has("tokenFile")) builder.tokenFile(Path.of(call.text("tokenFile")));
        if (Boolean.TRUE.equals(call.members.get("inherit"))) builder.inherit();
        if (call.has("rings")) builder.rings(call.text("rings"));
        if (call.members.get("consumer") instanceof Map<?, ?> consumer) configure(builder, new Call(consumer));
        else if (call.has("consumer")) builder.withoutReports();
        if (call.has("ca")) builder.ca(Path.of(call.text("ca")));
        if (call.has("cert")) builder.certificate(Path.of(call.text("cert")), Path.of(call.text("key")));
        if ("clear".equals(call.text("onForbidden"))) builder.clearIfForbidden();
        if (call.has("waitForCurrentMs")) builder.waitForCurrent(Duration.ofMillis(call.number("waitForCurrentMs")));
        List<Long> validated = new CopyOnWriteArrayList<>();
        if (call.has("rejectText")) builder.validator(view -> validate(view, call.text("rejectText"), validated));
        FakeProbe probe = call.has("answers") ? new FakeProbe(call.texts("answers")) : null;
        if (probe != null) builder.readiness(probe);
        FakeRequests requests = new FakeRequests();
        requests.answer = call.text("requests");
        if (call.has("requests")) builder.requests(requests);
        if (call.has("readyTimeoutMs")) builder.readyTimeout(Duration.ofMillis(call.number("readyTimeoutMs")));
        Session session = new Session(builder.openAsync(Duration.ofMillis(call.number("timeoutMs"))), validated);
        session.probe = probe;
        session.requests = requests;
        return add(call, session);
    }

    private static CompletableFuture<Object> openLocal(Call call) {
        Map<String, Map<String, String>> values = call.has("values") ? call.map("values")
            : call.has("collection") ? LocalReplica.read(Path.of(call.text("file")), call.text("collection"))
            : LocalReplica.read(Path.of(call.text("file")));
        List<Long> validated = new CopyOnWriteArrayList<>();
        LocalReplica local = LocalReplica.of(values,
            builder -> builder.validator(view -> validate(view, call.text("rejectText"), validated)));
        Session session = new Session(CompletableFuture.completedFuture(local.replica()), validated);
        session.local = local;
        return add(call, session);
    }

    private static CompletableFuture<Object> add(Call call, Session session) {
        SESSIONS.put(call.text("replica"), session);
        return session.opened.thenApply(replica -> {
            replica.onChange(session.steps::add);
            return status(replica.status());
        });
    }

    private static void validate(View view, String rejectText, List<Long> validated) {
        validated.add(view.revision());
        for (String name : view.collections()) {
            view.collection(name).forEach((key, text) -> {
                if (text.equals(rejectText)) throw new IllegalArgumentException(name + "/" + key + " is invalid");
            });
        }
    }

    private static Object run(Call call) throws InterruptedException {
        return switch (call.text("call")) {
            case "status" -> status(call.replica().status());
            case "validated" -> call.session().validated;
            case "ring" -> call.replica().ring().orElse(null);
            case "dump" -> dump(call.replica());
            case "get" -> {
                Object value = call.session().map(call.text("collection")).get(call.text("key"));
                Map<String, Object> result = new LinkedHashMap<>();
                result.put("value", value);
                yield call.session().map(call.text("collection")).containsKey(call.text("key")) ? result : null;
            }
            case "fetch" -> fetch(call);
            case "confirm" -> {
                call.replica().confirm(call.number("revision"));
                yield null;
            }
            case "fail" -> {
                call.replica().fail(call.number("revision"), call.text("reason"));
                yield null;
            }
            case "reject" -> {
                call.replica().reject(call.number("revision"), call.text("reason"));
                yield null;
            }
            case "localSet" -> {
                call.session().local.set(call.text("collection"), call.text("key"), call.text("text"));
                yield null;
            }
            case "localDelete" -> {
                call.session().local.delete(call.text("collection"), call.text("key"));
                yield null;
            }
            case "index" -> index(call);
            case "steps" -> steps(call.session());
            case "answer" -> call.session().probe.answer(call.texts("answers"));
            case "count" -> call.session().requests.answer = call.text("requests");
            case "probes" -> call.session().probe.calls();
            case "listen" -> listen(call);
            case "resume" -> {
                call.session().resumed.complete(null);
                yield null;
            }
            case "mutate" -> mutate(call.session().map(call.text("collection")), call.text("key"));
            case "interrupt" -> interrupt(call.session());
            case "reached" -> {
                call.replica().reached(call.number("revision"))
                    .orTimeout(call.number("timeoutMs"), TimeUnit.MILLISECONDS).join();
                yield status(call.replica().status());
            }
            case "put" -> Map.of("revision", put(call));
            case "patch" -> Map.of("revision", patch(call));
            case "delete" -> Map.of("revision",
                call.replica().delete(call.text("collection"), call.text("key"), options(call)).join());
            case "transaction" -> Json.read(call.replica().client().transaction(json(call.members.get("body"))).join());
            case "close" -> {
                // Also while the replica is opening, and after invalid variables.
                if (call.session() == null) yield null;
                CompletableFuture<Replica> opened = call.session().opened;
                if (!opened.completeExceptionally(new IllegalStateException("closed"))) {
                    opened.thenAccept(Replica::close).exceptionally(failed -> null).join();
                }
                yield null;
            }
            default -> LeaseCalls.run(call);
        };
    }

    private static long put(Call call) {
        String collection = call.text("collection"), key = call.text("key"), text = call.text("text");
        return call.has("keepPrevious")
            ? call.replica().putFor(collection, key, text, options(call), expiry(call).ttl()).join()
            : call.replica().put(collection, key, text, options(call), expiry(call)).join();
    }

    private static long patch(Call call) {
        String collection = call.text("collection"), key = call.text("key"), text = call.text("text");
        return call.has("keepPrevious")
            ? call.replica().patchFor(collection, key, text, options(call), expiry(call).ttl()).join()
            : call.replica().patch(collection, key, text, options(call), expiry(call)).join();
    }

    private static WriteOptions options(Call call) {
        WriteOptions options = WriteOptions.DEFAULT;
        if (call.has("ifRevision")) options = options.ifRevision(call.number("ifRevision"));
        if (call.has("idempotencyKey")) options = options.idempotencyKey(call.text("idempotencyKey"));
        if (call.has("message")) options = options.message(call.text("message"));
        if (call.has("timeoutMs")) options = options.timeout(Duration.ofMillis(call.number("timeoutMs")));
        return options;
    }

    private static Expiry expiry(Call call) {
        if (call.has("lease")) return Expiry.with(call.text("lease"));
        return call.has("ttlSeconds") ? Expiry.after(Duration.ofSeconds(call.number("ttlSeconds"))) : null;
    }

    private static Map<String, Object> status(Status status) {
        Map<String, Object> result = new LinkedHashMap<>();
        result.put("state", status.state().name().toLowerCase());
        result.put("revision", status.revision());
        result.put("confirmedAt", status.confirmedAt() == null ? null : status.confirmedAt().toString());
        ChangewellException problem = status.problem();
        result.put("problem", problem == null ? null : Map.of("code", problem.code(), "message", problem.getMessage()));
        result.put("storageProblem", status.storageProblem());
        return result;
    }

    private static Map<String, Object> dump(Replica replica) {
        View view = replica.view();
        Map<String, Object> collections = new LinkedHashMap<>();
        for (String name : view.collections()) {
            ReplicaMap<String> map = replica.collection(name).at(view);
            Map<String, Object> entries = new LinkedHashMap<>();
            for (String key : map.keySet()) {
                Versioned<String> entry = map.entry(key);
                Map<String, Object> members = new LinkedHashMap<>(Map.of("text", entry.text(),
                    "revision", entry.revision(), "timestamp", entry.timestamp().toEpochMilli()));
                if (map.sourceOf(key) != null) members.put("from", map.sourceOf(key));
                entries.put(key, withExpiry(members, map.expiryOf(key)));
            }
            collections.put(name, entries);
        }
        return Map.of("revision", view.revision(), "collections", collections);
    }

    private static List<String> index(Call call) {
        Session session = call.session();
        String member = call.text("member");
        Index<String, Object> index = session.indexes.computeIfAbsent(call.text("collection") + "\n" + member, name ->
            session.map(call.text("collection")).index(value -> value instanceof Map<?, ?> members
                ? (members.containsKey(member) ? json(members.get(member)) : null) : null));
        return List.copyOf(index.get(json(call.members.get("value"))).keySet());
    }

    private static List<Object> steps(Session session) throws InterruptedException {
        List<Object> steps = new ArrayList<>();
        // A listener has its own thread, so it can get a step a moment after the data has changed.
        for (Step step; (step = session.steps.poll(1, TimeUnit.SECONDS)) != null;) {
            List<Object> changes = new ArrayList<>();
            for (Change change : step.changes()) {
                Map<String, Object> result = new LinkedHashMap<>();
                result.put("type", change.isDelete() ? "delete" : "put");
                result.put("collection", change.collection());
                result.put("key", change.key());
                if (!change.isDelete()) result.put("text", change.text());
                changes.add(result);
            }
            steps.add(Map.of("revision", step.revision(), "changes", changes));
        }
        return steps;
    }

    private static Object listen(Call call) {
        String fault = call.text("fault");
        call.replica().onChange(step -> {
            if (fault.equals("throw")) throw new IllegalStateException("This listener always fails.");
            boolean isBad = step.changes().stream().anyMatch(change -> "\"bad\"".equals(change.text()));
            if (isBad && fault.equals("throwOnBad")) throw new IllegalStateException("cannot apply bad");
            if (isBad && fault.equals("hangOnBad")) call.session().resumed.join();
            if (fault.endsWith("OnBad")) return;
            try {
                Thread.sleep(fault.equals("block") ? 5000 : 100);
            } catch (InterruptedException error) {
                throw new IllegalStateException(error);
            }
        });
        return null;
    }

    @SuppressWarnings("unchecked")
    private static String mutate(ReplicaMap<Object> map, String key) {
        String before = json(map.get(key));
        int size = map.size();
        List<Runnable> attempts = new ArrayList<>(List.of(
            () -> map.put(key, "changed"), () -> map.remove(key), map::clear, () -> map.values().clear(),
            () -> map.entrySet().iterator().next().setValue("changed")));
        if (map.get(key) instanceof Map<?, ?> value) {
            attempts.add(() -> ((Map<Object, Object>) value).put("changed", true));
            attempts.add(value::clear);
        }
        if (map.get(key) instanceof List<?> value) attempts.add(value::clear);
        for (Runnable attempt : attempts) {
            try {
                attempt.run();
            } catch (UnsupportedOperationException expected) {
                // The data must be unchanged even if there is no exception.
            }
        }
        return map.size() == size && json(map.get(key)).equals(before) ? "rejected" : "changed";
    }

    /** Interrupts a thread while it reads all values. */
    private static Object interrupt(Session session) throws InterruptedException {
        Thread reader = daemon(() -> {
            boolean wasInterrupted;
            do {
                wasInterrupted = Thread.currentThread().isInterrupted();
                for (String name : session.replica().view().collections()) {
                    session.map(name).values().forEach(value -> {});
                }
            } while (!wasInterrupted);
        });
        reader.start();
        reader.interrupt();
        reader.join();
        return null;
    }

    private static String json(Object value) {
        StringBuilder json = new StringBuilder();
        write(value, json);
        return json.toString();
    }

    private static void write(Object value, StringBuilder json) {
        if (value instanceof Map<?, ?> members) {
            String separator = "{";
            for (Map.Entry<?, ?> member : members.entrySet()) {
                json.append(separator);
                write(member.getKey(), json);
                json.append(':');
                write(member.getValue(), json);
                separator = ",";
            }
            json.append(members.isEmpty() ? "{}" : "}");
        } else if (value instanceof Collection<?> items) {
            String separator = "[";
            for (Object item : items) {
                json.append(separator);
                write(item, json);
                separator = ",";
            }
            json.append(items.isEmpty() ? "[]" : "]");
        } else if (value instanceof String text) {
            json.append('"');
            for (char c : text.toCharArray()) {
                if (c == '"' || c == '\\') json.append('\\').append(c);
                else if (c < ' ') json.append(String.format("\\u%04x", (int) c));
                else json.append(c);
            }
            json.append('"');
        } else {
            json.append(value);
        }
    }
}
