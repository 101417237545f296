package io.changewell.client;

import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletionException;

/** An error response of a node, or a failed request. */
public final class ChangewellException extends RuntimeException {
    private static final long serialVersionUID = 1;
    /** After these errors, a write may have been applied. */
    private static final Set<String> UNCERTAIN_CODES =
        Set.of("UNREACHABLE", "INVALID_RESPONSE", "WRITE_TIMEOUT", "OUTCOME_UNKNOWN", "INTERNAL");

    /** The error code. */
    private final String code;
    /** The HTTP status, or 0. */
    private final int status;
    private final transient Map<String, Object> details;
    /** The minimum time before a retry in milliseconds. */
    private final long retryAfterMs;
    /** False if no node has received the request. */
    private boolean wasSent = true;

    ChangewellException(String code, int status, String message, Map<String, Object> details, long retryAfterMs,
            Throwable cause) {
        super(message, cause);
        this.code = code;
        this.status = status;
        this.details = details;
        this.retryAfterMs = retryAfterMs;
    }

    ChangewellException(String code, String message, Throwable cause) {
        this(code, 0, message, Map.of(), 0, cause);
    }

    /** Converts an error response (RFC 9457). */
    static ChangewellException of(Map<String, Object> problem, long retryAfterMs) {
        int status = problem.get("status") instanceof Number number ? number.intValue() : 0;
        return new ChangewellException(String.valueOf(problem.get("code")), status,
            String.valueOf(problem.get("detail")), problem, retryAfterMs, null);
    }

    /** Returns true for an error document of a node. Proxies can send similar documents, but with another type. */
    static boolean isProblem(Map<String, Object> document) {
        return String.valueOf(document.get("type")).endsWith("errors#" + document.get("code"));
    }

    /** Creates the error for a request that no node has received. */
    static ChangewellException notSent(String message, Throwable cause) {
        ChangewellException error = new ChangewellException("UNREACHABLE", message, cause);
        error.wasSent = false;
        return error;
    }

    static ChangewellException connectionClosed() {
        return new ChangewellException("UNREACHABLE", "The node closed the connection.", null);
    }

    /** The message of HttpClient only describes the state of its parser. */
    static ChangewellException connectionLost(Throwable cause) {
        return new ChangewellException("UNREACHABLE", "The connection to the node was lost.", cause);
    }

    static ChangewellException silence(long seconds) {
        return new ChangewellException("UNREACHABLE",
            "The node has not sent any data for " + seconds + " seconds.", null);
    }

    /** Returns the error itself if it is a ChangewellException. Converts errors of the connection. */
    static ChangewellException of(Throwable error) {
        if (error instanceof ChangewellException known) return known;
        if (error instanceof CompletionException && error.getCause() != null) return of(error.getCause());
        String message = error.getMessage() == null ? error.getClass().getSimpleName() : error.getMessage();
        String code = error instanceof RuntimeException ? "INVALID_RESPONSE" : "UNREACHABLE";
        return new ChangewellException(code, message, error);
    }

    /**
     * Returns the error code.
     *
     * @return a code from the server's list of errors, such as {@code TENANT_NOT_FOUND}, or one of these:
     *     <ul>
     *     <li>{@code UNREACHABLE}: the connection failed. A write with this error was not applied.
     *     <li>{@code INVALID_CERTIFICATE}: a PEM file is missing or invalid
     *     <li>{@code INVALID_RESPONSE}: the response is not from a Changewell node, or it is damaged
     *     <li>{@code OUTCOME_UNKNOWN}: the time limit of a write ended, and the write may have been applied
     *     <li>{@code INHERITANCE_UNSUPPORTED}: inherited values need a newer node
     *     <li>{@code RING_NOT_FOUND}: the ring of this host does not exist, or is not a ring
     *     <li>{@code REJECTED}: the {@link Validator} has rejected a state
     *     <li>{@code UNSEAL_FAILED}: a sealed value cannot be opened
     *     <li>{@code CLOSED}: the replica, lease or lock was closed
     *     <li>{@code LEASE_UNCONFIRMED}: no node has renewed a lease in time
     *     <li>{@code LOCK_LOST}: the key of a lock was deleted or overwritten, or its tenant was renamed
     *     </ul>
     */
    public String code() {
        return code;
    }

    /**
     * Returns the HTTP status.
     *
     * @return the status, or 0 if there was no response
     */
    public int status() {
        return status;
    }

    /**
     * Returns all members of the error response, such as {@code revision} for {@code PRECONDITION_FAILED}, or
     * {@code receipt} if the outcome of a write is unknown.
     *
     * @return an unmodifiable map, with values as described for {@link Json#read(String)}
     */
    public Map<String, Object> details() {
        return details == null ? Map.of() : details;
    }

    /**
     * Returns the first 100 reasons for {@code SCHEMA_VIOLATED}.
     *
     * @return an unmodifiable list, which is empty for other errors
     */
    public List<Violation> violations() {
        return details().get("violations") instanceof List<?> violations
            ? violations.stream().map(Json::members).map(Violation::of).toList() : List.of();
    }

    /** Returns the minimum time before a retry in milliseconds. */
    long retryAfterMs() {
        return retryAfterMs;
    }

    /** Returns true if the node rejects the credentials, the tenant or the request itself. */
    boolean isRejection() {
        // A proxy can send the same status while it starts.
        return Set.of(400, 401, 403, 404).contains(status) && !code.equals("INVALID_RESPONSE");
    }

    /** Returns true if a write with this error may have been applied. */
    boolean isUncertain() {
        return wasSent && UNCERTAIN_CODES.contains(code);
    }

    /** Returns true if the same request can succeed later or on another node. */
    boolean isTemporary() {
        // 408: slow upload; 429: too many requests; 507: full quota.
        return status == 0 || status == 408 || status == 429 || status >= 500 && status != 507;
    }
}
