package io.changewell.client.contract;

import io.changewell.client.ChangewellException;
import io.changewell.client.Client;
import io.changewell.client.Election;
import io.changewell.client.FencedLock;
import io.changewell.client.Json;
import io.changewell.client.Lease;
import io.changewell.client.LeaseStatus;
import io.changewell.client.LockOptions;
import io.changewell.client.Versioned;
import io.changewell.client.contract.Adapter.Call;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.BooleanSupplier;

/** The calls for leases, locks and elections. */
final class LeaseCalls {
    private record Held(BooleanSupplier isHeld, CompletableFuture<ChangewellException> lost, Runnable close) {}

    private static final Map<String, Held> HELD = new ConcurrentHashMap<>();
    /** Ends the wait for a lock, or the calls of an observer. */
    private static final Map<String, Runnable> CANCELS = new ConcurrentHashMap<>();
    private static final Map<String, List<Object>> OBSERVED = new ConcurrentHashMap<>();

    private LeaseCalls() {}

    static Object run(Call call) {
        String handle = call.text("handle");
        return switch (call.text("call")) {
            case "lease" -> {
                Lease lease = client(call).lease(ttl(call), call.text("description")).join();
                HELD.put(handle, new Held(lease::isHeld, lease.lost(), lease::close));
                yield lease.id();
            }
            case "leases" -> client(call).leases().join().stream().map(LeaseCalls::status).toList();
            case "lock" -> {
                LockOptions options = call.has("text") ? options(call).value(call.text("text")) : options(call);
                yield hold(handle, call.has("wait")
                    ? client(call).tryLock(call.text("tenant"), call.text("collection"), call.text("name"), options)
                    : client(call).lock(call.text("tenant"), call.text("collection"), call.text("name"), options));
            }
            case "campaign" -> hold(handle, election(call).campaign(call.text("text"), options(call)));
            case "leader" -> leader(election(call).leader().join());
            case "observe" -> {
                List<Object> leaders = new CopyOnWriteArrayList<>();
                OBSERVED.put(handle, leaders);
                CANCELS.put(handle, election(call).observe(each -> leaders.add(leader(each)))::close);
                yield null;
            }
            case "observed" -> new ArrayList<>(OBSERVED.get(handle));
            case "isHeld" -> HELD.get(handle).isHeld.getAsBoolean();
            case "lost" -> HELD.get(handle).lost.join().code();
            case "lossMessage" -> HELD.get(handle).lost.join().getMessage();
            case "release" -> {
                if (CANCELS.containsKey(handle)) CANCELS.get(handle).run();
                if (HELD.containsKey(handle)) HELD.get(handle).close.run();
                yield null;
            }
            default -> throw new IllegalArgumentException("unknown call " + call.text("call"));
        };
    }

    private static Client client(Call call) {
        Client.Builder builder = Client.at(call.texts("urls"));
        return (call.has("token") ? builder.token(() -> call.text("token")) : builder).build();
    }

    private static Election election(Call call) {
        return client(call).election(call.text("tenant"), call.text("collection"), call.text("name"));
    }

    private static Duration ttl(Call call) {
        return Duration.ofSeconds(call.number("ttlSeconds"));
    }

    private static LockOptions options(Call call) {
        return call.has("ttlSeconds") ? LockOptions.DEFAULT.ttl(ttl(call)) : LockOptions.DEFAULT;
    }

    private static Object hold(String handle, CompletableFuture<FencedLock> waiting) {
        CANCELS.put(handle, () -> waiting.cancel(false));
        FencedLock lock = waiting.join();
        if (lock == null) return null;
        HELD.put(handle, new Held(lock::isHeld, lock.lost(), lock::close));
        return Map.of("token", lock.token(), "key", lock.key(), "condition", Json.read(lock.condition()));
    }

    private static Object leader(Versioned<String> leader) {
        return leader == null ? null : Map.of("text", leader.text(), "token", leader.revision());
    }

    private static Object status(LeaseStatus lease) {
        return Map.of("id", lease.id(), "ttlSeconds", lease.ttl().toSeconds(),
            "description", lease.description() == null ? "" : lease.description(),
            "keys", lease.keys().stream().map(LeaseStatus.Key::key).toList());
    }
}
