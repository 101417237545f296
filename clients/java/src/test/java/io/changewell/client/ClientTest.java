package io.changewell.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BrokenBarrierException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Semaphore;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Tests writes against a node that loses responses. */
@Timeout(60)
class ClientTest {
    private static final String PROBLEM =
        "{\"status\":%d,\"code\":\"%s\",\"type\":\"errors#%<s\",\"detail\":\"Text\",\"receipt\":\"r1\"}";

    /** Writes a response, or closes the connection. */
    private interface Fault {
        void handle(HttpExchange exchange, String reply) throws IOException;
    }

    private final ExecutorService threads = Executors.newCachedThreadPool();
    private final List<Fault> faults = Collections.synchronizedList(new ArrayList<>());
    /** The lines of each request. */
    private final List<List<Map<String, Object>>> requests = Collections.synchronizedList(new ArrayList<>());
    /** The applied values of each key, in order. */
    private final Map<String, List<Object>> applied = new HashMap<>();
    private final Map<Object, Long> revisions = new HashMap<>();
    private HttpServer server;
    private Client client;

    /** On a busy machine, the first request of a JVM can take longer than the time limits in these tests. */
    @BeforeAll
    static void loadClasses() throws IOException {
        ClientTest first = new ClientTest();
        first.start();
        first.client.put("acme", "s", "a", "1").join();
        first.stop();
    }

    @BeforeEach
    void start() throws IOException {
        server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.createContext("/changes", this::handle);
        server.setExecutor(threads);
        server.start();
        client = Client.at(url()).build();
    }

    private String url() {
        return "http://127.0.0.1:" + server.getAddress().getPort();
    }

    @AfterEach
    void stop() {
        server.stop(0);
        threads.shutdown();
    }

    @Test
    void sendsWritesWhileCallbacksWaitForThem() {
        List<CompletableFuture<Long>> chains = new ArrayList<>();
        for (int at = 0; at < 50; at++) {
            String key = "key " + at;
            chains.add(client.put("acme", "s", key, "1").thenApply(first -> client.put("acme", "s", key, "2").join()));
        }
        chains.forEach(CompletableFuture::join);
        assertEquals(List.of(1L, 2L), applied.get("key 49"));
    }

    private void handle(HttpExchange exchange) throws IOException {
        String body = new String(exchange.getRequestBody().readAllBytes(), StandardCharsets.UTF_8);
        List<Map<String, Object>> lines = body.lines().filter(line -> !line.isBlank()).map(Json::readObject).toList();
        requests.add(lines);
        StringBuilder reply = new StringBuilder();
        for (Map<String, Object> line : lines) {
            if (line.get("key").toString().startsWith("blocked")) {
                reply.append("{\"problem\":{\"status\":503,\"code\":\"HOOK_FAILED\"}}\n");
                break;
            }
            reply.append(apply(line)).append('\n');
        }
        Fault fault = faults.isEmpty() ? ClientTest::respond : faults.remove(0);
        fault.handle(exchange, reply.toString());
    }

    /** Applies each idempotency key once, like a node. */
    private synchronized String apply(Map<String, Object> line) {
        if (line.get("key").equals("missing")) return String.format(PROBLEM, 404, "KEY_NOT_FOUND");
        long revision = revisions.computeIfAbsent(line.get("idempotencyKey"), key -> {
            applied.computeIfAbsent((String) line.get("key"), name -> new ArrayList<>()).add(line.get("data"));
            return revisions.size() + 1L;
        });
        return "{\"revision\":" + revision + ",\"timestamp\":\"2026-12-22T17:12:53.928Z\"}";
    }

    private static void respond(HttpExchange exchange, String reply) throws IOException {
        byte[] bytes = reply.getBytes(StandardCharsets.UTF_8);
        exchange.sendResponseHeaders(200, bytes.length);
        exchange.getResponseBody().write(bytes);
        exchange.close();
    }

    /** Responds when all other participants of the barrier wait, too. */
    private static Fault respondAfter(CyclicBarrier barrier) {
        return (exchange, reply) -> {
            try {
                barrier.await();
            } catch (InterruptedException | BrokenBarrierException error) {
                throw new IOException(error);
            }
            respond(exchange, reply);
        };
    }

    private static ChangewellException problemOf(CompletableFuture<?> future) {
        Throwable error = assertThrows(CompletionException.class, future::join).getCause();
        return (ChangewellException) error;
    }

    @Test
    void appliesAWriteOnceIfTheResponseIsLost() {
        faults.add((exchange, reply) -> exchange.close());
        faults.add((exchange, reply) -> {
            exchange.sendResponseHeaders(200, reply.length());
            exchange.getResponseBody().write(reply.getBytes(), 0, 5);
            exchange.close();
        });
        faults.add((exchange, reply) -> {
            exchange.sendResponseHeaders(503, -1);
            exchange.close();
        });
        assertEquals(1, client.put("acme", "s", "a", "[1,\n2]").join());
        assertEquals(4, requests.size());
        assertEquals(Map.of("a", List.of(List.of(1L, 2L))), applied);
    }

    @Test
    void sharesRequestsAndKeepsTheOrderOfEachKey() {
        List<CompletableFuture<Long>> writes = new ArrayList<>();
        List<Object> expected = new ArrayList<>();
        faults.add((exchange, reply) -> exchange.close());
        for (long i = 0; i < 500; i++) {
            for (int key = 0; key < 5; key++) writes.add(client.put("acme", "s", "key " + key, Long.toString(i)));
            expected.add(i);
        }
        writes.forEach(CompletableFuture::join);
        assertEquals(5, applied.size());
        for (List<Object> values : applied.values()) assertEquals(expected, values);
        assertTrue(requests.size() < 100, requests.size() + " requests");
    }

    @Test
    void settlesEachWriteWithItsOwnOutcome() {
        List<CompletableFuture<Long>> writes = List.of(client.put("acme", "s", "a", "1"),
            client.delete("acme", "s", "missing"), client.put("acme", "s", "b", "1"));
        assertEquals("KEY_NOT_FOUND", problemOf(writes.get(1)).code());
        assertEquals(3, writes.get(0).join() + writes.get(2).join());
    }

    @Test
    void repeatsOnlyTheLinesWithoutAnOutcomeAfterTheResponseEndsEarly() {
        String end = "{\"problem\":" + String.format(PROBLEM, 503, "DRAINING") + "}\n";
        faults.add((exchange, reply) -> respond(exchange, end));
        faults.add((exchange, reply) -> respond(exchange, reply.substring(0, reply.indexOf('\n') + 1)));
        List<CompletableFuture<Long>> writes = new ArrayList<>();
        for (int i = 0; i < 20; i++) writes.add(client.put("acme", "s", "key " + i, "1"));
        writes.forEach(CompletableFuture::join);
        assertEquals(20, applied.size());
        assertEquals(20, revisions.size());
    }

    @Test
    void continuesWithOtherKeysWhileSomeWritesAlwaysFail() {
        WriteOptions options = WriteOptions.DEFAULT.timeout(Duration.ofSeconds(10));
        List<CompletableFuture<Long>> blocked = new ArrayList<>();
        for (int i = 0; i < 5; i++) blocked.add(client.put("acme", "s", "blocked " + i, "1", options));
        for (int i = 0; i < 20; i++) client.put("acme", "s", "key " + i, "1", options).join();
        for (CompletableFuture<Long> write : blocked) assertEquals("HOOK_FAILED", problemOf(write).code());
    }

    @Test
    void repeatsTheOtherWritesIfAFullQuotaEndsTheResponse() throws Exception {
        CyclicBarrier start = new CyclicBarrier(3);
        faults.add(respondAfter(start));
        faults.add(respondAfter(start));
        String full = String.format(PROBLEM, 507, "QUOTA_EXCEEDED");
        faults.add((exchange, reply) -> respond(exchange, full + "\n{\"problem\":" + full + "}\n"));
        List<CompletableFuture<Long>> writes = new ArrayList<>();
        for (int i = 0; i < 5; i++) {
            writes.add(client.put("acme", "s", "key " + i, "1"));
            // Each of the first two writes has its own request. Meanwhile, the others wait for the next one.
            while (requests.size() < Math.min(i + 1, 2)) Thread.sleep(1);
        }
        start.await();
        assertEquals("QUOTA_EXCEEDED", problemOf(writes.remove(2)).code());
        writes.forEach(CompletableFuture::join);
    }

    @Test
    void reportsAnUnknownOutcomeWithTheReceiptAfterTheTimeLimit() {
        Fault timeout = (exchange, reply) -> respond(exchange, String.format(PROBLEM, 504, "WRITE_TIMEOUT") + "\n");
        for (int i = 0; i < 100; i++) faults.add(timeout);
        WriteOptions options = WriteOptions.DEFAULT.timeout(Duration.ofSeconds(3)).idempotencyKey("k");
        ChangewellException problem = problemOf(client.put("acme", "s", "a", "1", options));
        assertEquals("OUTCOME_UNKNOWN", problem.code());
        assertEquals("r1", problem.details().get("receipt"));
        assertEquals("WRITE_TIMEOUT", ((ChangewellException) problem.getCause()).code());
    }

    @Test
    void reportsTheLastErrorAfterTheTimeLimitIfNoRequestWasSent() {
        Client refused = Client.at("http://127.0.0.1:1").build();
        Client withoutToken = Client.at("http://127.0.0.1:1").token(() -> Files.readString(Path.of("missing"))).build();
        WriteOptions options = WriteOptions.DEFAULT.timeout(Duration.ofSeconds(2));
        Map<CompletableFuture<?>, String> writes = Map.of(
            refused.put("acme", "s", "a", "1", options), "connection refused",
            refused.transaction("{}", options), "connection refused",
            withoutToken.put("acme", "s", "a", "1", options), "The token cannot be read");
        writes.forEach((write, reason) -> {
            ChangewellException problem = problemOf(write);
            assertEquals("UNREACHABLE", problem.code());
            assertTrue(problem.getMessage().contains(reason), problem.getMessage());
        });
    }

    @Test
    void reportsNoUnknownOutcomeIfTheTimeLimitEndsWhileTheClientConnects() throws IOException {
        // This server never answers the TLS handshake.
        try (ServerSocket silent = new ServerSocket(0, 50, InetAddress.getLoopbackAddress())) {
            Client connecting = Client.at("https://127.0.0.1:" + silent.getLocalPort()).build();
            WriteOptions options = WriteOptions.DEFAULT.timeout(Duration.ofMillis(500));
            List.of(connecting.put("acme", "s", "a", "1", options), connecting.transaction("{}", options))
                .forEach(write -> assertEquals("UNREACHABLE", problemOf(write).code()));
        }
    }

    @Test
    void doesNotSendAWriteAfterItWasReportedAsNotApplied() throws InterruptedException {
        Semaphore tokens = new Semaphore(0);
        Client slow = Client.at(url()).token(() -> {
            tokens.acquire();
            return "secret";
        }).build();
        slow.put("acme", "s", "a", "1");
        while (!tokens.hasQueuedThreads()) Thread.sleep(1);
        // These writes wait for the first one, and then share a request.
        CompletableFuture<Long> late =
            slow.put("acme", "s", "a", "2", WriteOptions.DEFAULT.timeout(Duration.ofSeconds(1)));
        CompletableFuture<Long> last = slow.put("acme", "s", "a", "3");
        tokens.release();
        assertEquals("UNREACHABLE", problemOf(late).code());
        tokens.release();
        assertEquals(2, last.join());
        assertEquals(List.of(1L, 3L), applied.get("a"));
    }

    @Test
    void reportsAnUnknownOutcomeIfOnlySomeAttemptsWereNotSent() throws Exception {
        CyclicBarrier end = new CyclicBarrier(2);
        faults.add(respondAfter(end));
        Client twoNodes = Client.at("http://127.0.0.1:1", url()).build();
        WriteOptions options = WriteOptions.DEFAULT.timeout(Duration.ofSeconds(3));
        assertEquals("OUTCOME_UNKNOWN", problemOf(twoNodes.put("acme", "s", "a", "1", options)).code());
        assertEquals(1, applied.size());
        end.await();
    }

    @Test
    void keepsAnInvalidTokenOutOfTheError() {
        Client invalid = Client.at(url()).token(() -> "secret\nsecret").build();
        WriteOptions options = WriteOptions.DEFAULT.timeout(Duration.ofSeconds(1));
        ChangewellException problem = problemOf(invalid.put("acme", "s", "a", "1", options));
        assertTrue(problem.getMessage().startsWith("The token is invalid"), problem.getMessage());
    }

    @Test
    void rejectsACertificateWithoutItsKey() {
        Path file = Path.of("client.pem");
        assertThrows(IllegalArgumentException.class, () -> Client.at(url()).certificate(file, null));
        assertThrows(IllegalArgumentException.class, () -> Client.at(url()).certificate(null, file));
    }

    @Test
    void rejectsInvalidJsonBeforeItSendsARequest() {
        assertThrows(IllegalArgumentException.class, () -> client.put("acme", "s", "a", "1,\"key\":\"b\""));
        assertEquals(List.of(), requests);
    }

    @Test
    void usesTheNextNodeIfOneDoesNotRespond() {
        for (int i = 0; i < 5; i++) {
            // The client starts with a random node.
            assertEquals(i + 1, Client.at("http://127.0.0.1:1", url()).build().put("acme", "s", "a", "1").join());
        }
    }
}
