import io.changewell.client.Client;
import io.changewell.client.Json;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import java.util.stream.Stream;

/**
 * Measures concurrent calls of {@code put} in the Java client. Reads one job from each line of standard input, and
 * prints its result as JSON. Arguments: the URL of a node, the number of keys, and the value.
 */
public class JavaWrites {
    private final Client client;
    private final List<String> keys;
    private final String value;
    private final AtomicInteger calls = new AtomicInteger();

    private JavaWrites(String url, int keyCount, String value) {
        client = Client.at(url).build();
        keys = IntStream.range(0, keyCount).mapToObj(at -> String.format(Locale.ROOT, "key-%06d", at)).toList();
        this.value = value;
    }

    public static void main(String[] args) {
        JavaWrites writes = new JavaWrites(args[0], Integer.parseInt(args[1]), args[2]);
        new BufferedReader(new InputStreamReader(System.in)).lines()
            .forEach(line -> System.out.println(writes.load((Map<?, ?>) Json.read(line))));
    }

    private String load(Map<?, ?> job) {
        double seconds = ((Number) job.get("seconds")).doubleValue();
        long from = System.nanoTime() + (long) (((Number) job.get("warmupSeconds")).doubleValue() * 1e9);
        long until = from + (long) (seconds * 1e9);
        calls.set(0);
        List<Caller> callers = Stream.generate(() -> new Caller(from, until)).limit((Long) job.get("callers")).toList();
        callers.forEach(Caller::put);
        long[] latencies = callers.stream().flatMapToLong(caller -> caller.result.join()).sorted().toArray();
        return String.format(Locale.ROOT, "{\"perSecond\":%f,\"responses\":%d,\"p50Ms\":%f,\"p99Ms\":%f}",
            latencies.length / seconds, calls.get(), quantileMs(latencies, 0.5), quantileMs(latencies, 0.99));
    }

    /** Returns null if no write has completed during the measurement. */
    private static Double quantileMs(long[] sortedNanos, double share) {
        return sortedNanos.length == 0 ? null : sortedNanos[(int) (sortedNanos.length * share)] / 1e6;
    }

    /** Starts each write when the previous one has completed. Like a goroutine, a caller has no thread of its own. */
    private final class Caller {
        /** The latencies in nanoseconds. */
        final CompletableFuture<LongStream> result = new CompletableFuture<>();
        private final LongStream.Builder latencies = LongStream.builder();
        private final long from;
        private final long until;

        Caller(long from, long until) {
            this.from = from;
            this.until = until;
        }

        void put() {
            long sentAt = System.nanoTime();
            client.put("bench", "values", keys.get(calls.getAndIncrement() % keys.size()), value)
                .thenRun(() -> completed(sentAt))
                .exceptionally(error -> {
                    result.completeExceptionally(error);
                    return null;
                });
        }

        private void completed(long sentAt) {
            long now = System.nanoTime();
            if (now >= from && now < until) latencies.add(now - sentAt);
            if (now < until) put();
            else result.complete(latencies.build());
        }
    }
}
