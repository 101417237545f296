package io.changewell.client;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.Iterator;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;

/**
 * Sends the writes that wait at the same time in one request. A key is in only one request at a time, and a failed
 * write is repeated before later writes of its key. Writes of the same key are therefore applied in the order of the
 * calls.
 */
final class Writer {
    private static final int REQUESTS_MAX = 2;
    /** Writes are split between requests only above this count, because each request has a fixed cost. */
    private static final int SHARE_MIN = 16;
    private static final int LINES_MAX = 1000;
    /** By default, some proxies reject larger requests. */
    private static final int BYTES_MAX = 1_000_000;
    private static final String KEY_PREFIX = UUID.randomUUID() + "-";
    private static final AtomicLong KEYS = new AtomicLong();

    private static final class Write extends Retries.Pending<Long> {
        /** Identifies the key. */
        final String key;
        final byte[] line;

        Write(String key, String line, WriteOptions options) {
            super(options.timeout());
            this.key = key;
            this.line = Json.encode(line);
        }
    }

    private final Http http;
    /** The unfinished writes of each key. */
    private final Map<String, List<Write>> unfinished = new HashMap<>();
    /** The keys that wait for a request. */
    private final Set<String> waiting = new LinkedHashSet<>();
    /** Keys that may have caused a failure. They are sent one at a time, so that they do not block other keys. */
    private final Set<String> suspects = new LinkedHashSet<>();
    private int senders;
    private boolean hasSuspectSender;

    Writer(Http http) {
        this.http = http;
    }

    static String idempotencyKey(WriteOptions options) {
        return options.idempotencyKey() != null ? options.idempotencyKey() : KEY_PREFIX + KEYS.incrementAndGet();
    }

    /**
     * Writes a key.
     *
     * @param name identifies the tenant, even if {@code tenant} changes between its name and its id
     * @param text the new value as valid JSON, or null to delete the key
     * @param expiry null for a permanent key
     * @param keepPrevious if true, the permanent value returns after the time to live
     * @return the revision of the write
     */
    CompletableFuture<Long> write(String name, String tenant, String collection, String key, String text,
            WriteOptions options, Expiry expiry, boolean keepPrevious) {
        String members = ",\"collection\":" + Json.quote(collection) + ",\"key\":" + Json.quote(key);
        String place = Json.quote(name) + members;
        StringBuilder line = new StringBuilder("{\"tenant\":").append(Json.quote(tenant)).append(members)
            .append(",\"idempotencyKey\":").append(Json.quote(idempotencyKey(options)));
        if (options.ifRevision() != null) line.append(",\"ifRevision\":").append(options.ifRevision());
        if (options.message() != null) line.append(",\"message\":").append(Json.quote(options.message()));
        if (expiry != null) line.append(',').append(expiry.member());
        if (keepPrevious) line.append(",\"keepPrevious\":true");
        if (text == null) line.append(",\"type\":\"delete\"");
        else {
            // Otherwise, an invalid text could change other members of the line.
            Json.check(text);
            line.append(",\"data\":").append(text.replace('\n', ' ').replace('\r', ' '));
        }
        Write write = new Write(place, line.append("}\n").toString(), options);
        synchronized (this) {
            if (!unfinished.containsKey(place)) {
                unfinished.put(place, new ArrayList<>());
                waiting.add(place);
            }
            unfinished.get(place).add(write);
            startSenders();
        }
        return write.result;
    }

    private synchronized void startSenders() {
        if (!waiting.isEmpty() && senders < REQUESTS_MAX) {
            senders++;
            Mailbox.THREADS.execute(() -> send(waiting));
        }
        if (!suspects.isEmpty() && !hasSuspectSender) {
            hasSuspectSender = true;
            Mailbox.THREADS.execute(() -> send(suspects));
        }
    }

    /** Sends requests until none of the keys waits. */
    private void send(Set<String> keys) {
        List<Write> writes = new ArrayList<>();
        do {
            try {
                Retries.run(http.nodes, () -> !take(keys, writes), node -> {
                    try {
                        attempt(node, writes);
                    } finally {
                        release(writes);
                    }
                });
            } catch (RuntimeException | InterruptedException permanent) {
                // The writes have failed with this error.
            }
        } while (!writes.isEmpty());
    }

    /** Selects the writes for the next request. Returns false if there are none, which ends the sender. */
    private synchronized boolean take(Set<String> keys, List<Write> writes) {
        writes.clear();
        int bytes = 0;
        // Takes half of the unfinished keys, so that the client can prepare one request while the node handles another.
        int share = keys == waiting ? Math.max(SHARE_MIN, unfinished.size() / 2) : 1;
        for (Iterator<String> next = keys.iterator(); next.hasNext() && writes.size() < share;) {
            String key = next.next();
            // The time limit of a write can end while it waits.
            boolean isRemoved = !hasUnfinished(key);
            if (isRemoved) next.remove();
            for (Write write : unfinished.getOrDefault(key, List.of())) {
                bytes += write.line.length;
                boolean isFull = writes.size() == LINES_MAX || bytes > BYTES_MAX;
                if (isFull && !writes.isEmpty()) return true;
                if (!isRemoved) next.remove();
                isRemoved = true;
                writes.add(write);
            }
        }
        if (!writes.isEmpty()) return true;
        if (keys == waiting) senders--;
        else hasSuspectSender = false;
        return false;
    }

    /** Lets the keys wait for the next request if they have more writes. */
    private synchronized void release(List<Write> writes) {
        String suspect = null;
        Set<String> keys = new LinkedHashSet<>();
        for (Write write : writes) {
            keys.add(write.key);
            if (suspect == null && !write.isDone()) suspect = write.key;
        }
        for (String key : keys) {
            if (hasUnfinished(key)) (key.equals(suspect) ? suspects : waiting).add(key);
        }
        startSenders();
    }

    /** Forgets the finished writes of a key. Returns true if it has others. */
    private boolean hasUnfinished(String key) {
        List<Write> writes = unfinished.get(key);
        writes.removeIf(Write::isDone);
        if (writes.isEmpty()) unfinished.remove(key);
        return !writes.isEmpty();
    }

    /**
     * Sends the writes in one request, and completes those that have a final outcome.
     *
     * @throws ChangewellException if no write has a final outcome
     */
    private void attempt(Node node, List<Write> writes) throws InterruptedException {
        AtomicReference<List<Write>> sent = new AtomicReference<>(List.copyOf(writes));
        int answered = 0;
        boolean hasOutcome = false;
        ChangewellException problem = null;
        try (Response response = http.sendShort(node, http.request(node, "/changes")
                .header("Content-Type", "application/x-ndjson").POST(bodyOf(sent)))) {
            if (response.status != 200) throw response.problem();
            while (answered < sent.get().size()) {
                String line = response.next();
                if (line == null) throw ChangewellException.connectionClosed();
                Map<String, Object> outcome = Json.readObject(line);
                if (outcome.containsKey("problem")) throw endOf(outcome);
                Write write = sent.get().get(answered);
                if (!ChangewellException.isProblem(outcome)) write.complete(Json.revisionOf(outcome), null);
                else {
                    ChangewellException error = ChangewellException.of(outcome, 0);
                    write.failed(error);
                    if (error.isTemporary()) problem = error;
                    else write.reject(error);
                }
                answered++;
                hasOutcome |= write.isDone();
            }
            // The connection can be used again only after the end of the response.
            response.next();
        } catch (RuntimeException error) {
            problem = ChangewellException.of(error);
            if (problem.isTemporary()) http.nodes.skip(node);
            for (Write write : sent.get().subList(answered, sent.get().size())) {
                write.failed(problem);
                if (!problem.isTemporary()) write.reject(problem);
            }
        }
        if (problem != null && !hasOutcome) throw problem;
    }

    /** When the body is sent, removes the writes whose time limit has ended while the client was connecting. */
    private static LateBody bodyOf(AtomicReference<List<Write>> writes) {
        int contentLength = writes.get().stream().mapToInt(write -> write.line.length).sum();
        return new LateBody(contentLength, () -> {
            ByteBuffer body = ByteBuffer.allocate(contentLength);
            List<Write> open = new ArrayList<>();
            for (Write write : writes.get()) {
                if (!write.sending()) continue;
                open.add(write);
                body.put(write.line);
            }
            writes.set(open);
            // The length is already in the headers. Nodes ignore empty lines.
            while (body.hasRemaining()) body.put((byte) '\n');
            return body.array();
        });
    }

    /** Returns the error for the writes without an outcome if the node ends the response. */
    private static ChangewellException endOf(Map<String, Object> outcome) {
        ChangewellException problem = ChangewellException.of(Json.members(outcome.get("problem")), 0);
        // A full quota or a receipt belongs to the previous write.
        boolean isOwn = problem.isTemporary() && !problem.details().containsKey("receipt");
        return isOwn ? problem : ChangewellException.notSent("The node closed the connection.", problem);
    }
}
