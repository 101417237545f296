package io.changewell.client;

import java.io.ByteArrayOutputStream;
import java.net.http.HttpHeaders;
import java.net.http.HttpResponse.BodySubscriber;
import java.net.http.HttpResponse.ResponseInfo;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Flow;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;

/**
 * A response that can stay open. HttpClient has no timeout for the body of a response, so this class detects dead
 * connections.
 */
final class Response implements BodySubscriber<Response>, AutoCloseable {
    private static final Object END = new Object();
    private static final long HEARTBEAT_SECONDS_DEFAULT = 15;
    private static final long HEARTBEAT_GRACE_SECONDS = 10;

    final int status;
    private final HttpHeaders headers;
    private final CompletableFuture<Flow.Subscription> subscription = new CompletableFuture<>();
    /** Lists of buffers, then {@link #END} or the error that ended the response. */
    private final BlockingQueue<Object> received = new LinkedBlockingQueue<>();
    private List<ByteBuffer> buffers = List.of();
    private int position;

    Response(ResponseInfo head) {
        status = head.statusCode();
        headers = head.headers();
    }

    /** Returns the cluster that sent the response, or null if it does not come from a node. */
    String clusterId() {
        return headers.firstValue("Changewell-Cluster-Id").orElse(null);
    }

    /**
     * Waits for the next line.
     *
     * @return the line without its end, or null at the end of the response
     * @throws ChangewellException if the connection fails, or if nothing arrives for longer than the heartbeat interval
     */
    String next() throws InterruptedException {
        ByteArrayOutputStream start = null;
        while (true) {
            while (position < buffers.size()) {
                ByteBuffer buffer = buffers.get(position);
                byte[] bytes = new byte[lineLength(buffer)];
                buffer.get(bytes);
                boolean isComplete = buffer.hasRemaining();
                if (isComplete) buffer.get();
                else position++;
                if (isComplete && start == null) return new String(bytes, StandardCharsets.UTF_8);
                if (start == null) start = new ByteArrayOutputStream();
                start.writeBytes(bytes);
                if (isComplete) return start.toString(StandardCharsets.UTF_8);
            }
            if (!receive()) return start == null || start.size() == 0 ? null : start.toString(StandardCharsets.UTF_8);
        }
    }

    /** Returns the number of bytes before the next line feed, or before the end of the buffer. */
    private static int lineLength(ByteBuffer buffer) {
        for (int i = buffer.position(); i < buffer.limit(); i++) {
            if (buffer.get(i) == '\n') return i - buffer.position();
        }
        return buffer.remaining();
    }

    @SuppressWarnings("unchecked")
    private boolean receive() throws InterruptedException {
        long silenceMaxSeconds = HEARTBEAT_GRACE_SECONDS
            + headers.firstValueAsLong("Changewell-Heartbeat-Seconds").orElse(HEARTBEAT_SECONDS_DEFAULT);
        subscription.join().request(1);
        Object next = received.poll(silenceMaxSeconds, TimeUnit.SECONDS);
        if (next == null) {
            throw new ChangewellException("UNREACHABLE",
                "The node has not sent any data for " + silenceMaxSeconds + " seconds.", null);
        }
        if (next instanceof Throwable error) {
            // The message of HttpClient only describes the state of its parser.
            throw new ChangewellException("UNREACHABLE", "The connection to the node was lost.", error);
        }
        if (next == END) {
            // The next call must not wait.
            received.add(END);
            return false;
        }
        buffers = (List<ByteBuffer>) next;
        position = 0;
        return true;
    }

    /** Reads the rest of the response. */
    String text() throws InterruptedException {
        StringBuilder text = new StringBuilder();
        for (String line; (line = next()) != null;) text.append(line).append('\n');
        return text.toString();
    }

    /** Reads an error response. */
    ChangewellException problem() throws InterruptedException {
        String text = text();
        long retryAfterMs = 0;
        try {
            // A maintenance page can ask for hours.
            retryAfterMs = Math.max(0, Math.min(30, headers.firstValueAsLong("Retry-After").orElse(0))) * 1000;
        } catch (NumberFormatException date) {
            // Nodes send seconds, but a proxy can send a date.
        }
        try {
            Map<String, Object> details = Json.readObject(text);
            if (ChangewellException.isProblem(details)) return ChangewellException.of(details, retryAfterMs);
        } catch (IllegalArgumentException notJson) {
            // A proxy can respond instead of the node.
        }
        String start = text.substring(0, Math.min(200, text.length())).strip();
        return new ChangewellException("INVALID_RESPONSE", status,
            "Unexpected response with status " + status + ": " + start, Map.of(), retryAfterMs, null);
    }

    /** Closes the connection, unless the response has been read to its end. */
    @Override
    public void close() {
        subscription.thenAccept(Flow.Subscription::cancel);
    }

    @Override
    public CompletionStage<Response> getBody() {
        return CompletableFuture.completedFuture(this);
    }

    @Override
    public void onSubscribe(Flow.Subscription newSubscription) {
        subscription.complete(newSubscription);
    }

    @Override
    public void onNext(List<ByteBuffer> items) {
        received.add(items);
    }

    @Override
    public void onError(Throwable error) {
        received.add(error);
    }

    @Override
    public void onComplete() {
        received.add(END);
    }
}
