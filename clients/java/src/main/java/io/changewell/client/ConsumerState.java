package io.changewell.client;

import java.net.InetAddress;
import java.net.UnknownHostException;
import java.security.SecureRandom;
import java.util.List;
import java.util.UUID;
import java.util.stream.Collectors;

/** Tracks which revision the program has applied, and which it has rejected. */
final class ConsumerState {
    static final String ID_HEADER = "Changewell-Consumer";
    static final int NAME_LENGTH_MAX = 128;
    static final int COLLECTIONS_MAX = 32;
    private static final int REASON_LENGTH_MAX = 1000;

    /** Tells the node whether the consumer has ended. */
    enum Ending {
        NONE(""), STOPPED(",\"stopped\":true"), FAILED(",\"stopped\":true,\"failed\":true");

        private final String members;

        Ending(String members) {
            this.members = members;
        }
    }

    /** The lookup can block, so it happens with the first report and not when a replica without rings opens. */
    static final class Host {
        static final String FULL_NAME = find();
        static final String NAME = shorten(FULL_NAME, NAME_LENGTH_MAX - 30);

        private static String find() {
            try {
                return InetAddress.getLocalHost().getHostName();
            } catch (UnknownHostException error) {
                // The message starts with the name that has no address.
                return String.valueOf(error.getMessage()).replaceAll(":.*", "");
            }
        }
    }

    /** Links the streams to the reports, so that nodes notice when the process ends. */
    final String id = UUID.randomUUID().toString();
    /** Two containers can have the same host name and the same process id. */
    private final int number = 10_000_000 + new SecureRandom().nextInt(90_000_000);
    private final String name;
    /** Null for the default. */
    private final String instance;
    /** Null for all collections. */
    private final List<String> collections;
    private final boolean inherit;
    private final boolean isManual;
    /** The revision of the last step that concerns the program. */
    private long step;
    private long confirmed;
    private long rejected;
    /** Null if there is no rejection. */
    private String reason;

    ConsumerState(ReplicaBuilder options) {
        name = options.consumerName != null ? options.consumerName : programName();
        instance = options.consumerInstance;
        collections = options.consumerCollections;
        inherit = options.inherit;
        isManual = options.confirmsManually;
    }

    /** Returns the name of the main class or of the JAR file. */
    private static String programName() {
        String program = System.getProperty("sun.java.command", "").replaceAll("(?s)\\s.*", "");
        String name = program.endsWith(".jar")
            ? program.replaceAll(".*[/\\\\]|\\.jar$", "") : program.replaceAll(".*[./]", "");
        return name.isEmpty() ? "java" : shorten(name, NAME_LENGTH_MAX);
    }

    /** Does not split a surrogate pair. */
    private static String shorten(String text, int lengthMax) {
        boolean fits = text.codePointCount(0, text.length()) <= lengthMax;
        return fits ? text : text.substring(0, text.offsetByCodePoints(0, lengthMax));
    }

    /** Returns false if steps do not affect the report. */
    synchronized boolean needsSteps() {
        return isManual || reason != null;
    }

    /** Must be called for the first copy, which the program must apply like a step. */
    synchronized void start(long revision) {
        // After a restore, earlier revisions belong to another history.
        if (revision < step) confirmed = 0;
        if (revision < step || !isManual) reason = null;
        step = revision;
    }

    /** Must be called before the program sees the step. */
    void add(Step next) {
        if (collections == null || next.changes().stream().anyMatch(each -> collections.contains(each.collection()))) {
            start(next.revision());
        }
    }

    synchronized void confirm(long revision) {
        confirmed = Math.max(confirmed, revision);
        if (revision >= rejected) reason = null;
    }

    synchronized void reject(long revision, String why) {
        confirmed = Math.max(0, Math.min(confirmed, revision - 1));
        rejected = revision;
        reason = String.valueOf(why);
    }

    /**
     * Returns the body of {@code POST /tenants/{tenant}/consumers}.
     *
     * @param copyRevision the revision of the copy, which also advances without a step
     * @param rejection null unless the validator rejects the newest state
     */
    String report(long copyRevision, Rejection rejection, Ending ending) {
        String process = instance != null ? instance
            : Host.NAME + ":" + ProcessHandle.current().pid() + ":" + number;
        String names = collections == null ? ""
            : collections.stream().map(Json::quote).collect(Collectors.joining(",", ",\"collections\":[", "]"));
        return "{\"name\":" + Json.quote(name) + ",\"instance\":" + Json.quote(process) + names
            + (inherit ? ",\"inherit\":true" : "") + ending.members
            + revisionMembers(copyRevision, rejection) + "}";
    }

    private synchronized String revisionMembers(long copyRevision, Rejection rejection) {
        long applied = rejection == null ? copyRevision : rejection.acceptedRevision();
        if (isManual && confirmed < step) applied = Math.min(applied, confirmed);
        if (reason != null) applied = Math.max(0, Math.min(applied, rejected - 1));
        String members = ",\"revision\":" + applied;
        if (rejection != null) return members + rejectedMember(rejection.copy().revision, rejection.reason());
        return reason == null ? members : members + rejectedMember(rejected, reason);
    }

    private static String rejectedMember(long revision, String why) {
        String text = Json.quote(shorten(why, REASON_LENGTH_MAX));
        return ",\"rejected\":{\"revision\":" + revision + ",\"reason\":" + text + "}";
    }
}
