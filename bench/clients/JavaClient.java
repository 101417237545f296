import io.changewell.client.Replica;
import io.changewell.client.ReplicaMap;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;

/**
 * Compares the Java client with a plain map, and prints the results as JSON. Arguments: an empty folder, the URL of a
 * node, and optionally {@code first-copy} to measure nothing else.
 */
public class JavaClient {
    private static final int WRITES = 200;
    private static final int WARMUP_WRITES = 2000;
    private static final int READ_ROUNDS = 11;
    private static double ms;

    public static void main(String[] args) throws Exception {
        Path folder = Path.of(args[0]);
        String url = args[1];
        Callable<Replica> open = () -> Replica.at(url).tenant("bench").folder(folder).open(Duration.ofMinutes(1));

        Map<String, String> plain = timed(() -> download(url));
        double plainCopyMs = ms;
        timed(open).close();
        System.out.printf("{\"firstCopy\":[%f,%f]", plain.size() / ms * 1000, plain.size() / plainCopyMs * 1000);
        if (args.length > 2) {
            System.out.println("}");
            return;
        }

        Path file = folder.resolve("plain");
        Files.write(file, plain.entrySet().stream().map(entry -> entry.getKey() + "\t" + entry.getValue()).toList());
        timed(() -> read(file));
        double plainFileMs = ms;
        Replica replica = timed(open);
        double copyOnDiskMs = ms;

        ReplicaMap<String> values = replica.collection("values");
        // A lookup with the key object of the map is unrealistically fast, so the reads use copies of the keys.
        // new String(key) would share its bytes with the key of the plain map.
        List<String> keys = new ArrayList<>(plain.keySet().stream().map(key -> new String(key.toCharArray())).toList());
        // Fills the client's cache with other key objects in another order, so that the measurement is fair.
        readRate(values, keys.stream().map(key -> new String(key.toCharArray())).toList());
        Collections.shuffle(keys);
        // The plain map has also been compacted by a garbage collection.
        System.gc();
        // These reads warm up the compiler.
        for (int at = 0; at < 2 * READ_ROUNDS; at++) readRate(at % 2 == 0 ? values : plain, keys);
        // The measurements alternate, so that other load on the machine affects both maps.
        double[] reads = new double[READ_ROUNDS];
        double[] plainReads = new double[READ_ROUNDS];
        for (int at = 0; at < READ_ROUNDS; at++) {
            reads[at] = readRate(values, keys);
            plainReads[at] = readRate(plain, keys);
        }

        for (int at = 0; at < WARMUP_WRITES; at++) replica.reached(replica.put("values", "warm-up", "0").join()).join();
        double[] confirmed = new double[WRITES];
        double[] readable = new double[WRITES];
        for (int at = 0; at < WRITES; at++) {
            long startedAt = System.nanoTime();
            long revision = replica.put("values", "key", "" + at).join();
            confirmed[at] = (System.nanoTime() - startedAt) / 1e6;
            replica.reached(revision).join();
            readable[at] = (System.nanoTime() - startedAt) / 1e6;
        }
        replica.close();
        System.out.printf(",\"copyOnDisk\":[%f,%f],\"reads\":[%f,%f],\"write\":[%f,%f]}%n",
            copyOnDiskMs, plainFileMs,
            median(reads), median(plainReads), median(readable), median(confirmed));
    }

    /** Runs the work, and stores its duration in {@code ms}. */
    private static <T> T timed(Callable<T> work) throws Exception {
        // The garbage of the previous measurement must not cause pauses in this one.
        System.gc();
        long startedAt = System.nanoTime();
        T result = work.call();
        ms = (System.nanoTime() - startedAt) / 1e6;
        return result;
    }

    /** Fills a map from the feed, like a program without a library. */
    private static Map<String, String> download(String url) throws Exception {
        HttpRequest request = HttpRequest.newBuilder(URI.create(url + "/tenants/bench/changes?since=0"))
            .header("accept", "application/x-ndjson").build();
        Map<String, String> map = new HashMap<>();
        Iterator<String> lines = HttpClient.newHttpClient().send(request, BodyHandlers.ofLines()).body().iterator();
        for (String line = lines.next(); !line.contains("\"atEnd\":true"); line = lines.next()) {
            int key = line.indexOf(",\"key\":\"") + 8;
            int data = line.indexOf(",\"data\":");
            if (key < 8) continue;
            map.put(line.substring(key, line.indexOf('"', key)), line.substring(data + 8, line.length() - 1));
        }
        return map;
    }

    private static Map<String, String> read(Path file) throws Exception {
        Map<String, String> map = new HashMap<>();
        for (String line : Files.readAllLines(file)) {
            int tab = line.indexOf('\t');
            map.put(line.substring(0, tab), line.substring(tab + 1));
        }
        return map;
    }

    /** Returns the number of reads per second. Like a real program, the loop accesses each value. */
    private static double readRate(Map<String, String> map, List<String> keys) {
        long startedAt = System.nanoTime();
        long found = 0;
        double seconds = 0;
        while (seconds < 0.06) {
            for (String key : keys) if (!map.get(key).isEmpty()) found++;
            seconds = (System.nanoTime() - startedAt) / 1e9;
        }
        return found / seconds;
    }

    private static double median(double[] values) {
        Arrays.sort(values);
        return values[values.length / 2];
    }
}
