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
final class Response implements BodySubscriber<Response>, Lines {
    private static final Object END = new Object();
    private static final long HEARTBEAT_SECONDS_DEFAULT = 15;

    final int status;
    private final HttpHeaders headers;
    private final CompletableFuture<Flow.Subscription> subscription = new CompletableFuture<>();
    /** Lists of buffers, then {@link #END} or the error that ended the response. */
    private final BlockingQueue<Object> received = new LinkedBlockingQueue<>();
    /** Complete lines. The next line starts at {@link #position}. */
    private String lines = "";
    private int position;
    /** The start of an incomplete line. */
    private final ByteArrayOutputStream rest = new ByteArrayOutputStream();

    Response(ResponseInfo head) {
        status = head.statusCode();
        headers = head.headers();
    }

    @Override
    public String clusterId() {
        return headers.firstValue("Changewell-Cluster-Id").orElse(null);
    }

    /** Returns the revision of a list. Throws NoSuchElementException if the response does not come from a node. */
    long revision() {
        return headers.firstValueAsLong("Changewell-Revision").orElseThrow();
    }

    /**
     * Checks the response to a request with {@code inherit=true}.
     *
     * @throws ChangewellException after an error response; {@code INHERITANCE_UNSUPPORTED} if the node has rejected or
     *     ignored the parameter
     */
    void checkInherited() throws InterruptedException {
        if (status >= 300) {
            ChangewellException problem = problem();
            if (!problem.code().equals("INVALID_FIELD") || !"inherit".equals(problem.details().get("field"))) {
                throw problem;
            }
        } else if (headers.firstValue("Changewell-Inherit").orElse("").equals("true")) return;
        throw new ChangewellException("INHERITANCE_UNSUPPORTED", 400, "The node does not support inheritance. Upgrade "
            + "all nodes, or read without it. A proxy must forward the response header Changewell-Inherit.",
            Map.of(), 0, null);
    }

    /** Returns true if the server closes the connection after this response. */
    boolean isLast() {
        return headers.firstValue("Connection").orElse("").equalsIgnoreCase("close");
    }

    /** Returns true if the node accepts WebSockets, and sends the members in its streams. */
    boolean offersSocket() {
        return headers.firstValue("Changewell-WebSocket").orElse("").equals("true");
    }

    @Override
    public String next() throws InterruptedException {
        int end;
        while ((end = lines.indexOf('\n', position)) < 0) {
            if (receive()) continue;
            String last = rest.size() == 0 ? null : rest.toString(StandardCharsets.UTF_8);
            rest.reset();
            return last;
        }
        String line = lines.substring(position, end);
        position = end + 1;
        return line;
    }

    /** Adds the complete lines of a buffer. Decoding all of them at once is several times faster in a new JVM. */
    private void add(ByteBuffer buffer) {
        byte[] bytes = new byte[buffer.remaining()];
        buffer.get(bytes);
        int end = bytes.length;
        while (end > 0 && bytes[end - 1] != '\n') end--;
        if (end > 0) {
            rest.write(bytes, 0, end);
            lines = lines.substring(position).concat(rest.toString(StandardCharsets.UTF_8));
            position = 0;
            rest.reset();
        }
        rest.write(bytes, end, bytes.length - end);
    }

    @SuppressWarnings("unchecked")
    private boolean receive() throws InterruptedException {
        long silenceMaxSeconds = HEARTBEAT_GRACE_SECONDS
            + headers.firstValueAsLong("Changewell-Heartbeat-Seconds").orElse(HEARTBEAT_SECONDS_DEFAULT);
        subscription.join().request(1);
        Object next = received.poll(silenceMaxSeconds, TimeUnit.SECONDS);
        if (next == null) throw ChangewellException.silence(silenceMaxSeconds);
        if (next instanceof Throwable error) throw ChangewellException.connectionLost(error);
        if (next == END) {
            // The next call must not wait.
            received.add(END);
            return false;
        }
        for (ByteBuffer buffer : (List<ByteBuffer>) next) add(buffer);
        return true;
    }

    /** Reads the end of a stream that the node ends itself, so that the next request can use the connection. */
    void finish() throws InterruptedException {
        try {
            if (headers.firstValue("Preference-Applied").orElse("").equals("until-end")) next();
        } catch (ChangewellException lost) {
            // The data is complete.
        }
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
