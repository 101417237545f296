package io.changewell.client;

import java.io.IOException;
import java.net.ConnectException;
import java.net.InetAddress;
import java.net.URI;
import java.net.URLEncoder;
import java.net.UnknownHostException;
import java.net.http.HttpConnectTimeoutException;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse;
import java.net.http.HttpTimeoutException;
import java.nio.channels.UnresolvedAddressException;
import java.nio.charset.StandardCharsets;
import java.security.cert.CertPathBuilderException;
import java.time.Duration;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import javax.net.ssl.SSLException;
import javax.net.ssl.SSLHandshakeException;

/** Sends requests with the credentials of the caller. */
final class Http {
    /** A node can wait ten seconds until it has the requested revision. */
    private static final Duration HEADERS_MAX = Duration.ofSeconds(20);
    private static final Duration CONNECT_MAX = Duration.ofSeconds(10);
    /** In a rush, a handshake can wait long. With only one URL, another attempt would only add work. */
    private static final Duration ONLY_HANDSHAKE_MAX = Duration.ofSeconds(90);
    private static final String START_MARK = "changewell-start";

    final Nodes nodes;
    /** The mark of new connections. Null unless they are for the feeds and reports of a replica. */
    private volatile String mark;
    private final Callable<String> token;
    /** Null for a local replica, which sends no requests. */
    private volatile Tls tls;
    /** Has the connections of the next move, or is null. Failed attempts share it, because it has a thread. */
    private Tls spare;

    /** @param token returns the bearer token, or null */
    Http(Nodes nodes, Callable<String> token, Tls tls) {
        this.nodes = nodes;
        this.token = token;
        this.tls = tls;
    }

    /** Returns an object for the feeds and reports of a replica. Its writes must not wait with these requests. */
    Http forReplica() {
        Http http = new Http(nodes, token, tls);
        http.mark = START_MARK;
        return http;
    }

    /** @param isReconnecting true after a pause of the replica, unless the program waits for its first copy */
    void setReconnecting(boolean isReconnecting) {
        mark = isReconnecting ? "changewell-reconnect" : START_MARK;
    }

    /** Like {@link #send}, but on a new connection to a configured node, and without a repetition. */
    Response sendMove(Node node, HttpRequest.Builder request, Duration timeout) throws InterruptedException {
        return sendOnce(spare(), node, request, timeout);
    }

    /** Like {@link #open}, but on a new connection to a configured node. */
    void openMove(Node node, FeedSocket socket, Duration timeout) throws InterruptedException {
        open(spare(), node, socket, timeout);
    }

    private Tls spare() {
        if (spare == null) spare = tls.separate();
        return spare;
    }

    /** Leaves the earlier connections after a move. HttpClient cannot close idle ones, so their node does. */
    void finishMove(Node node) {
        nodes.use(node);
        tls = spare;
        spare = null;
    }

    /** Escapes a name for a path or query. */
    static String escape(String name) {
        return URLEncoder.encode(name, StandardCharsets.UTF_8).replace("+", "%20");
    }

    /** Returns the current bearer token, or null. */
    String token() {
        String current;
        try {
            current = token.call();
        } catch (Exception error) {
            throw ChangewellException.notSent("The token cannot be read: " + error, error);
        }
        if (current == null) return null;
        current = current.strip();
        // The error of HttpClient would contain the token.
        if (isValidToken(current)) return current;
        throw ChangewellException.notSent("The token is invalid: it contains a space, a line break or a character "
            + "outside of ASCII.", null);
    }

    static boolean isValidToken(String text) {
        return text.chars().allMatch(c -> c > ' ' && c < 0x7f);
    }

    /** Like {@link #token()}, but also returns null if the token cannot be read. */
    String tokenOrNull() {
        try {
            return token();
        } catch (ChangewellException unreadable) {
            return null;
        }
    }

    /** Returns how often a rejected replica looks for a new token. A function can be expensive, but a file is not. */
    long tokenIntervalMs() {
        return token instanceof TokenFile ? 1000 : 30_000;
    }

    /** Returns the current token, or null if there is none or the request has it. */
    String tokenNewerThan(HttpRequest request) {
        String current = tokenOrNull();
        return request.headers().allValues("Authorization").contains("Bearer " + current) ? null : current;
    }

    /** After a 401, closes the response and returns true if the request can be repeated with a newer token. */
    private boolean renewToken(HttpRequest.Builder request, Response response) {
        String current = response.status == 401 ? tokenNewerThan(request.build()) : null;
        if (current == null) return false;
        response.close();
        request.setHeader("Authorization", "Bearer " + current);
        return true;
    }

    /** Creates a GET request. The caller can change its method and add headers. */
    HttpRequest.Builder request(Node node, String path) {
        if (tls == null) {
            // The status tells the callers that another attempt is useless.
            throw new ChangewellException("LOCAL_REPLICA", 400, "A local replica has no node for writes and locks. "
                + "To change a value, call set or delete of its LocalReplica.", Map.of(), 0, null);
        }
        HttpRequest.Builder request = HttpRequest.newBuilder(uriOf(node, path));
        String current = token();
        if (current != null) request.header("Authorization", "Bearer " + current);
        else if (node.authorization() != null) request.header("Authorization", node.authorization());
        return request;
    }

    private static URI uriOf(Node node, String path) {
        String host = node.host();
        try {
            if (!node.isValidInUri()) host = InetAddress.getByName(host).getHostAddress();
        } catch (UnknownHostException error) {
            throw explain(node, error);
        }
        if (host.contains(":") && !host.startsWith("[")) host = "[" + host + "]";
        return URI.create(node.scheme() + "://" + host + node.port() + node.path() + path);
    }

    /**
     * Waits for the headers of the response, which the caller must close. After a 401, the request is repeated once if
     * the token has changed in the meantime.
     *
     * @throws ChangewellException if the connection fails
     */
    Response send(Node node, HttpRequest.Builder request) throws InterruptedException {
        Duration timeout = HEADERS_MAX.minus(CONNECT_MAX).plus(connectMax(node));
        Response response = sendOnce(tls, node, request, timeout);
        return renewToken(request, response) ? sendOnce(tls, node, request, timeout) : response;
    }

    /** Opens a WebSocket, which the caller must close. Throws ChangewellException after any other response. */
    void open(Node node, FeedSocket socket, Duration timeout) throws InterruptedException {
        open(tls, node, socket, timeout);
    }

    private void open(Tls clients, Node node, FeedSocket socket, Duration timeout) throws InterruptedException {
        checkCluster(node, timeout);
        try {
            socket.open(clients.client(node, mark, connectMax(node)), timeout);
        } catch (ExecutionException | TimeoutException error) {
            throw explain(node, error);
        }
    }

    private Duration connectMax(Node node) {
        boolean isOnlyNode = nodes.configured == 1 && node.clusterId() == null;
        return mark != null && isOnlyNode && node.scheme().equals("https") ? ONLY_HANDSHAKE_MAX : CONNECT_MAX;
    }

    private Response sendOnce(Tls clients, Node node, HttpRequest.Builder request, Duration timeout)
            throws InterruptedException {
        checkCluster(node, timeout);
        CompletableFuture<HttpResponse<Response>> exchange =
            clients.client(node, mark, connectMax(node)).sendAsync(request.build(), Response::new);
        try {
            // Since Java 26, the timeout of a request also covers the body, which never ends for a feed.
            return ofSameCluster(node, exchange.get(timeout.toSeconds(), TimeUnit.SECONDS).body());
        } catch (TimeoutException error) {
            exchange.cancel(true);
            // The headers can arrive at this moment.
            exchange.thenAccept(late -> late.body().close());
            throw explain(node, new HttpTimeoutException("no response within " + timeout.toSeconds() + " seconds"));
        } catch (ExecutionException error) {
            throw explain(node, error.getCause());
        } catch (InterruptedException closed) {
            exchange.cancel(true);
            throw closed;
        }
    }

    /**
     * Like {@link #send}, but only for short responses. This method needs less CPU time: {@code sendAsync} passes each
     * request between more threads, and even starts a new thread on a machine with two cores.
     */
    Response sendShort(Node node, HttpRequest.Builder request) throws InterruptedException {
        Response response = sendShortOnce(node, request);
        return renewToken(request, response) ? sendShortOnce(node, request) : response;
    }

    /** Returns the body of a short response. Throws ChangewellException after an error response. */
    String text(Node node, HttpRequest.Builder request) throws InterruptedException {
        try (Response response = sendShort(node, request)) {
            if (response.status >= 300) throw response.problem();
            return response.text();
        }
    }

    private Response sendShortOnce(Node node, HttpRequest.Builder request) throws InterruptedException {
        checkCluster(node, HEADERS_MAX);
        return ofSameCluster(node, exchange(node, request.timeout(HEADERS_MAX)));
    }

    private Response exchange(Node node, HttpRequest.Builder request) throws InterruptedException {
        try {
            return tls.client(node, mark, connectMax(node)).send(request.build(), Response::new).body();
        } catch (IOException | IllegalArgumentException error) {
            throw explain(node, Objects.requireNonNullElse(error.getCause(), error));
        }
    }

    /**
     * Checks that a learnt address leads to the cluster that has reported it. HttpClient does not report new
     * connections, so each request needs this check. The request normally reuses the connection of the check.
     */
    void checkCluster(Node node, Duration timeout) throws InterruptedException {
        if (node.clusterId() == null) return;
        // Every error response has the cluster id. The path does not exist, so the request needs no credentials.
        HttpRequest.Builder check =
            HttpRequest.newBuilder(uriOf(node, "/cluster-id")).method("HEAD", BodyPublishers.noBody());
        try (Response response = exchange(node, check.timeout(timeout))) {
            if (!node.clusterId().equals(response.clusterId())) throw otherCluster(node);
            if (response.isLast()) throw explain(node, new IOException("the node closes its connections."));
            response.text();
        } catch (ChangewellException error) {
            throw ChangewellException.notSent(error.getMessage(), error.getCause());
        }
    }

    /** Rejects the response of another cluster that has taken over a learnt address directly after the check. */
    private static Response ofSameCluster(Node node, Response response) {
        if (node.clusterId() == null) return response;
        if (response.clusterId() == null || response.clusterId().equals(node.clusterId())) return response;
        response.close();
        throw otherCluster(node);
    }

    private static ChangewellException otherCluster(Node node) {
        return explain(node, new IOException(
            "the address does not belong to cluster " + node.clusterId() + ", which has reported it."));
    }

    /** Converts the error of a request without a response. The messages of HttpClient often lack the reason. */
    static ChangewellException explain(Node node, Throwable error) {
        String message = "The request to " + node.host() + node.port() + " failed: " + reason(node, error);
        boolean wasSent = !(error instanceof ConnectException || error instanceof HttpConnectTimeoutException
            || error instanceof UnknownHostException || error instanceof SSLHandshakeException || isPlainText(error));
        return wasSent
            ? new ChangewellException("UNREACHABLE", message, error) : ChangewellException.notSent(message, error);
    }

    private static String reason(Node node, Throwable error) {
        String message = error.getMessage() == null ? "" : error.getMessage();
        if (error instanceof UnknownHostException || hasCause(error, UnresolvedAddressException.class)) {
            return "unknown host name.";
        }
        // HttpClient connects twice, and then reports only that the channel is closed.
        if (error instanceof ConnectException && (message.isEmpty() || message.contains("refused"))) {
            return "connection refused, or host not reachable. Check the URL, and whether the node is running.";
        }
        if (isPlainText(error)) return "the node does not use TLS. Use http:// instead of https://.";
        if (node.scheme().equals("http") && message.contains("received no bytes")) {
            return "the node closed the connection. If it uses TLS, use https:// instead of http://.";
        }
        if (hasCause(error, CertPathBuilderException.class)) {
            return "no trusted CA has signed the certificate of the node. Set the CA of the node with ca(path).";
        }
        return message.isEmpty() ? error.getClass().getSimpleName() : message;
    }

    /** Returns true if the server has answered a TLS handshake without TLS. */
    private static boolean isPlainText(Throwable error) {
        // The message starts with "Unrecognized SSL message" or "Unsupported or unrecognized SSL message".
        return error instanceof SSLException && String.valueOf(error.getMessage()).contains("nrecognized SSL message");
    }

    private static boolean hasCause(Throwable error, Class<? extends Throwable> type) {
        for (Throwable cause = error; cause != null; cause = cause.getCause()) if (type.isInstance(cause)) return true;
        return false;
    }
}
