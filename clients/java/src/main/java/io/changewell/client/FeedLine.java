package io.changewell.client;

import java.time.LocalDate;
import java.util.List;
import java.util.Map;

/** One line of a feed. */
final class FeedLine {
    private static final String REVISION = "{\"revision\":";
    private static final String TIME = ",\"timestamp\":\"";
    private static final int TIME_LENGTH = 24;
    private static final String PUT = "\",\"type\":\"put\",\"tenant\":\"";
    private static final String COLLECTION = "\",\"collection\":\"";
    private static final String KEY = "\",\"key\":\"";
    private static final String FROM = ",\"from\":\"";
    private static final String VALUE_REVISION = ",\"valueRevision\":";
    private static final String DATA = ",\"data\":";

    /** Starts a trial, whose changes are in the next lines. The id is null if the trial ends. */
    record TrialStart(String id, long changes) {}

    /** The change, or null if the line does not change the copy. */
    final Edit edit;
    /** The feed has sent all changes up to this revision. */
    final long revision;
    /** True if the line contains no change, but only the position of the feed. */
    final boolean isProgress;
    /** True if there are no more changes, so the last write is complete. */
    final boolean atEnd;
    /** Null for all other lines. */
    final TrialStart trial;
    /** Null unless the node asks the reader to continue on another node, which needs this text. */
    final String move;
    /** The addresses of the members, at the start of a stream and whenever they change. Otherwise null. */
    final List<String> addresses;

    private FeedLine(Edit edit, long revision) {
        this(edit, revision, false, false, null, Map.of());
    }

    private FeedLine(Edit edit, long revision, boolean isProgress, boolean atEnd, TrialStart trial,
            Map<?, ?> progress) {
        move = (String) progress.get("move");
        addresses = progress.get("members") instanceof List<?> list ? list.stream().map(String::valueOf).toList() : null;
        this.trial = trial;
        this.edit = edit;
        this.revision = revision;
        this.isProgress = isProgress;
        this.atEnd = atEnd;
    }

    /** Returns all members except {@code data}, which is always the last one. */
    static Map<String, Object> membersOf(String line) {
        int end = line.indexOf(DATA);
        return Json.readObject(end < 0 ? line : line.substring(0, end) + "}");
    }

    /**
     * Returns the text of {@code data} exactly as the server sends it. A put without {@code data} stores null.
     *
     * @throws IllegalArgumentException if {@code data} is invalid
     */
    static String dataOf(String line) {
        int end = line.indexOf(DATA);
        if (!line.endsWith("}")) throw new IllegalArgumentException("Invalid JSON: incomplete object.");
        if (end < 0) return "null";
        String text = line.substring(end + DATA.length(), line.length() - 1);
        Json.check(text);
        return text;
    }

    /**
     * Parses a line.
     *
     * @throws ChangewellException if the line is an error, or if the tenant was deleted
     * @throws IllegalArgumentException if the line is invalid
     */
    static FeedLine parse(String line) {
        FeedLine put = parsePlainPut(line);
        if (put != null) return put;
        Map<String, Object> members = membersOf(line);
        if (members.get("progress") instanceof Map<?, ?> progress) {
            return new FeedLine(null, (Long) progress.get("lastRevision"), true, (Boolean) progress.get("atEnd"),
                null, progress);
        }
        if (members.get("trial") instanceof Map<?, ?> trial) {
            TrialStart start = new TrialStart((String) trial.get("id"), (Long) trial.get("changes"));
            return new FeedLine(null, 0, false, false, start, Map.of());
        }
        if (members.containsKey("problem")) throw ChangewellException.of(Json.members(members.get("problem")), 0);
        return new FeedLine(edit(members, line), (Long) members.get("revision"));
    }

    /** Much faster than the JSON reader. Returns null unless the line is a put without expiry and escaped names. */
    private static FeedLine parsePlainPut(String line) {
        int time = line.indexOf(',') + TIME.length();
        boolean isPut = line.startsWith(REVISION) && line.startsWith(TIME, time - TIME.length())
            && line.startsWith(PUT, time + TIME_LENGTH);
        if (!isPut) return null;
        int collection = line.indexOf('"', time + TIME_LENGTH + PUT.length()) + COLLECTION.length();
        int key = line.indexOf('"', collection) + KEY.length();
        int keyEnd = line.indexOf('"', key);
        int data = line.indexOf(DATA, keyEnd);
        int escape = line.indexOf('\\');
        boolean isPlain = line.startsWith(COLLECTION, collection - COLLECTION.length())
            && line.startsWith(KEY, key - KEY.length()) && keyEnd > 0 && (escape < 0 || escape > keyEnd) && data > 0;
        if (!isPlain || data > keyEnd + 1 && hasExpiry(line.substring(keyEnd, data))) return null;
        // Most lines have no source tenant, and only those with one can have `valueRevision`.
        int from = line.lastIndexOf(FROM, data);
        if (from >= 0 && (escape >= 0 && escape < data || line.lastIndexOf(VALUE_REVISION, data) >= 0)) return null;
        String source = from < 0 ? null : line.substring(from + FROM.length(), line.indexOf('"', from + FROM.length()));
        long revision = digits(line, REVISION.length(), time - TIME.length());
        long timestamp = milliseconds(line.substring(time, time + TIME_LENGTH));
        Row row = new Row(dataOf(line), revision, timestamp, source, null);
        Edit put = new Edit.Put(line.substring(collection, key - KEY.length()), line.substring(key, keyEnd), row);
        return new FeedLine(put, revision);
    }

    private static boolean hasExpiry(String members) {
        return members.contains(",\"expiresAt\"") || members.contains(",\"lease\"");
    }

    private static Edit edit(Map<String, Object> members, String line) {
        String collection = (String) members.get("collection");
        String key = (String) members.get("key");
        // A deletion can uncover an inherited value, which keeps its revision.
        Long revision = (Long) members.getOrDefault("valueRevision", members.get("revision"));
        return switch ((String) members.get("type")) {
            // A put without a key is an event.
            case "put" -> key == null ? null : new Edit.Put(collection, key, new Row(dataOf(line), revision,
                milliseconds((String) members.get("timestamp")), (String) members.get("from"), Expiry.of(members)));
            case "delete" -> new Edit.Put(collection, key, null);
            case "collection-create" -> new Edit.Reset(collection, true);
            case "collection-delete" -> new Edit.Reset(collection, false);
            case "tenant-delete" -> throw new ChangewellException("TENANT_NOT_FOUND", "The tenant was deleted.", null);
            default -> null;
        };
    }

    /** Parses a time such as 2026-12-22T17:12:53.928Z. Instant.parse would take half of the time of a first copy. */
    private static long milliseconds(String time) {
        long days =
            LocalDate.of((int) digits(time, 0, 4), (int) digits(time, 5, 7), (int) digits(time, 8, 10)).toEpochDay();
        long minutes = (days * 24 + digits(time, 11, 13)) * 60 + digits(time, 14, 16);
        return (minutes * 60 + digits(time, 17, 19)) * 1000 + digits(time, 20, 23);
    }

    /** Replaces Long.parseLong, which takes the JIT compiler longer to optimize. */
    private static long digits(String text, int from, int to) {
        long number = 0;
        for (int at = from; at < to; at++) {
            int digit = text.charAt(at) - '0';
            if (digit < 0 || digit > 9) throw new IllegalArgumentException("Invalid JSON: expected a digit.");
            number = number * 10 + digit;
        }
        return number;
    }
}
