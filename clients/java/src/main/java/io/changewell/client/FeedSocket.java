package io.changewell.client;

import java.net.ProtocolException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.WebSocket;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Consumer;

/**
 * A stream that also carries reports: docs/internals/websocket.md. The threads of HttpClient handle the answers to
 * reports, because a validator can block the reader of the lines.
 */
final class FeedSocket implements Lines, WebSocket.Listener {
    /** Limits the unread text. HttpClient passes a message in parts of at most 16 KiB. */
    private static final int PARTS_MAX = 64;
    /** A node closes the connection after a larger message. */
    private static final int REPORT_BYTES_MAX = 32 * 1024;
    private static final String ANSWER_START = "{\"report\":";
    private static final Object END = new Object();
    /** HttpClient does not let a program send 1003, the code for an unsupported type of data. */
    private static final int POLICY_VIOLATION = 1008;
    private static final int CLOSE_SECONDS_MAX = 1;

    /**
     * @param reportSeconds the time until the next report, or 0
     * @param needsReport true if a new report must replace refused ones, because an answer does not name its report
     */
    record Answer(double reportSeconds, boolean needsReport) {}

    private record Opened(String clusterId, long heartbeatSeconds) {}

    /** Has the URL and the credentials. */
    final HttpRequest request;
    /** True after the node has refused a member, as 0.5.0 does with counters. Its upgrade ends the stream. */
    volatile boolean isOlder;
    private final Consumer<Answer> onAnswer;
    private final CompletableFuture<WebSocket> socket = new CompletableFuture<>();
    private final CompletableFuture<Opened> opened = new CompletableFuture<>();
    private final CompletableFuture<Void> ended = new CompletableFuture<>();
    /** Completes with true if the node accepts the last goodbye. */
    private volatile CompletableFuture<Boolean> goodbye = new CompletableFuture<>();
    /** The complete lines of each part, then {@link #END} or the error that ended the connection. */
    private final BlockingQueue<Object> received = new LinkedBlockingQueue<>();
    /** The start of an incomplete line. */
    private StringBuilder rest = new StringBuilder();
    private Iterator<?> unread = Collections.emptyIterator();

    /** @param onAnswer must not block */
    FeedSocket(HttpRequest request, Consumer<Answer> onAnswer) {
        this.request = request;
        this.onAnswer = onAnswer;
    }

    /** Waits for the first line. HttpClient uses an idle connection if it has one. */
    void open(HttpClient client, Duration timeout) throws ExecutionException, TimeoutException, InterruptedException {
        WebSocket.Builder builder = client.newWebSocketBuilder();
        request.headers().map().forEach((name, values) -> builder.header(name, values.get(0)));
        URI uri = URI.create(request.uri().toString().replaceFirst("http", "ws"));
        CompletableFuture<WebSocket> handshake = builder.buildAsync(uri, this);
        try {
            handshake.thenCompose(accepted -> opened).get(timeout.toMillis(), TimeUnit.MILLISECONDS);
        } catch (ExecutionException | TimeoutException | InterruptedException error) {
            handshake.cancel(true);
            close();
            throw error;
        }
    }

    @Override
    public String clusterId() {
        return opened.join().clusterId;
    }

    @Override
    public String next() throws InterruptedException {
        while (!unread.hasNext()) {
            long silenceMaxSeconds = opened.join().heartbeatSeconds + HEARTBEAT_GRACE_SECONDS;
            Object next = received.poll(silenceMaxSeconds, TimeUnit.SECONDS);
            if (next == null) throw ChangewellException.silence(silenceMaxSeconds);
            if (next instanceof Throwable error) throw ChangewellException.connectionLost(error);
            if (next == END) return null;
            unread = ((List<?>) next).iterator();
            socket.join().request(1);
        }
        return (String) unread.next();
    }

    /** Returns false if the report is too large, or the connection has ended. Calls must not overlap. */
    boolean send(String report) throws InterruptedException {
        byte[] bytes = Json.encode(report);
        if (bytes.length > REPORT_BYTES_MAX) return false;
        try {
            socket.join().sendText(new String(bytes, StandardCharsets.UTF_8), true).get();
            return true;
        } catch (ExecutionException lost) {
            return false;
        }
    }

    /** Waits for the answer or the end of the connection. Returns true if the node has accepted the report. */
    boolean sendGoodbye(String report) throws InterruptedException {
        CompletableFuture<Boolean> answer = new CompletableFuture<>();
        goodbye = answer;
        ended.thenRun(() -> answer.complete(false));
        if (!send(report)) answer.complete(false);
        return answer.join();
    }

    @Override
    public void close() {
        end(END);
        socket.thenAccept(FeedSocket::closeInBackground);
    }

    /** HttpClient answers a Close frame or a damaged frame by itself. An immediate abort would drop this answer. */
    private static void closeInBackground(WebSocket open) {
        if (!open.isInputClosed()) open.sendClose(WebSocket.NORMAL_CLOSURE, "");
        CompletableFuture.delayedExecutor(CLOSE_SECONDS_MAX, TimeUnit.SECONDS, Runnable::run).execute(open::abort);
    }

    @Override
    public void onOpen(WebSocket newSocket) {
        newSocket.request(PARTS_MAX);
        socket.complete(newSocket);
    }

    @Override
    public CompletionStage<?> onText(WebSocket source, CharSequence part, boolean isLast) {
        if (ended.isDone()) return null;
        String text = part.toString();
        List<String> lines = new ArrayList<>();
        int start = 0;
        for (int end; (end = text.indexOf('\n', start)) >= 0; start = end + 1) {
            String line = rest.append(text, start, end).toString();
            rest = new StringBuilder();
            if (!opened.isDone()) readOpened(line);
            else if (line.stripLeading().startsWith(ANSWER_START)) readAnswer(line);
            else lines.add(line);
        }
        rest.append(text, start, text.length());
        received.add(lines);
        return null;
    }

    /** By default, HttpClient would skip the message, and the replica could miss a change. */
    @Override
    public CompletionStage<?> onBinary(WebSocket source, ByteBuffer part, boolean isLast) {
        source.sendClose(POLICY_VIOLATION, "");
        end(new ProtocolException("A message of the WebSocket is not text"));
        return null;
    }

    /** After an exception, HttpClient calls {@link #onError}. */
    private void readOpened(String line) {
        Map<String, Object> members = Json.members(Json.readObject(line).get("opened"));
        opened.complete(new Opened((String) members.get("clusterId"), (Long) members.get("heartbeatSeconds")));
    }

    private void readAnswer(String line) {
        Map<String, Object> answer = Json.members(Json.readObject(line).get("report"));
        double reportSeconds = answer.get("reportSeconds") instanceof Number seconds ? seconds.doubleValue() : 0;
        Object code = answer.get("problem") instanceof Map<?, ?> problem ? problem.get("code") : null;
        boolean isFirstRefusal = "INVALID_FIELD".equals(code) && !isOlder;
        if (isFirstRefusal) isOlder = true;
        onAnswer.accept(new Answer(reportSeconds, isFirstRefusal));
        if (Boolean.TRUE.equals(answer.get("stopped"))) goodbye.complete(!answer.containsKey("problem"));
    }

    @Override
    public CompletionStage<?> onClose(WebSocket source, int code, String reason) {
        end(END);
        return null;
    }

    @Override
    public void onError(WebSocket source, Throwable error) {
        end(error);
    }

    private void end(Object cause) {
        received.add(cause);
        opened.completeExceptionally(ChangewellException.connectionClosed());
        ended.complete(null);
    }
}
