package io.changewell.client;

import java.io.IOException;
import java.net.InetAddress;
import java.net.URLEncoder;
import java.net.UnknownHostException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import java.util.stream.Collectors;

/** Tracks which revision the program has applied, and which it has rejected. */
final class ConsumerState {
    static final String ID_HEADER = "Changewell-Consumer";
    static final String TRIALS_HEADER = "Changewell-Trials";
    static final int NAME_LENGTH_MAX = 128;
    static final int COLLECTIONS_MAX = 32;
    private static final int REASON_LENGTH_MAX = 1000;
    private static final String CUT_OFF_MEMBER = ",\"cutOff\":true";

    /** Tells the node whether the consumer has ended. */
    enum Ending {
        NONE(""), STOPPED(",\"stopped\":true"), FAILED(",\"stopped\":true,\"failed\":true");

        private final String members;

        Ending(String members) {
            this.members = members;
        }
    }

    /** @param forOlderNodes lacks the members that nodes up to 0.4.0 refuse */
    record Report(String json, String forOlderNodes) {
        /** Strings cannot contain this member, because their quotes are escaped. */
        boolean isCutOff() {
            return json.contains(CUT_OFF_MEMBER);
        }

        /** @param members has a leading comma, or is empty */
        String jsonWith(String members) {
            return json.substring(0, json.length() - 1) + members + "}";
        }

        Report withoutCutOff() {
            return new Report(json.replace(CUT_OFF_MEMBER, ""), forOlderNodes.replace(CUT_OFF_MEMBER, ""));
        }
    }

    private record Failure(long revision, String reason) {}

    /** The lookup can block, so a replica without rings starts it only after it has read the copy on disk. */
    static final class Host {
        static final String FULL_NAME = find();
        static final String NAME = shorten(FULL_NAME, NAME_LENGTH_MAX - 30);

        private static String find() {
            try {
                // The first stream waits for the name. This file has it without a DNS query.
                return Files.readString(Path.of("/proc/sys/kernel/hostname")).strip();
            } catch (IOException notLinux) {
                return lookUp();
            }
        }

        private static String lookUp() {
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
    final boolean isJob;
    /** The revision of the last step that concerns the program. */
    private long step;
    private long confirmed;
    private long rejected;
    /** Null if there is no rejection. */
    private String reason;
    /** The listeners by their mailboxes. Stays empty for a manual consumer. */
    private final Map<Object, Listener> listeners = new LinkedHashMap<>();
    private final TrialHistory trials = new TrialHistory();
    private final ProbedRevision probed = new ProbedRevision();
    /** Null without a probe. */
    private Readiness readiness;
    /** Null unless a trial that the replica has left has proved to be the cause. */
    volatile TrialLease.Rejected leftTrial;

    ConsumerState(ReplicaBuilder options) {
        name = options.consumerName != null ? options.consumerName : programName();
        instance = options.consumerInstance;
        collections = options.consumerCollections;
        inherit = options.inherit;
        isManual = options.confirmsManually;
        isJob = options.isJob;
        readiness = options.probe == null ? null : Readiness.STARTING;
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

    private String instance() {
        if (instance != null) return instance;
        return String.join(":", Host.NAME, Long.toString(ProcessHandle.current().pid()), Integer.toString(number));
    }

    /** Returns the value of {@link #TRIALS_HEADER}. */
    String announcement() {
        // The first stream waits for this text, and the first use of each `+` takes the JVM several milliseconds.
        return String.join("", "id=", id, "&name=", URLEncoder.encode(name, StandardCharsets.UTF_8),
            "&instance=", URLEncoder.encode(instance(), StandardCharsets.UTF_8));
    }

    /**
     * Records the trial of a copy. Must be called before the program sees the copy.
     *
     * @param next the step that leads to the copy, or null
     */
    synchronized void addTrial(Copy copy, Step next) {
        boolean isNew = !Objects.equals(copy.trial.id, trials.idAt(copy.revision));
        // The copy on disk can have the same revision. Its confirmation must not count for the trial.
        if (isNew && next != null && next.changes().stream().anyMatch(this::uses)) {
            confirmed = Math.max(0, Math.min(confirmed, copy.revision - 1));
        }
        trials.add(copy.revision, copy.trial.id);
    }

    /** Must be called before the step to the committed values. No report confirms the trial afterwards. */
    synchronized void leaveTrial(Copy tried) {
        // The step ends a rejection by the program itself, which no node may have received.
        Failure own = ownFailure();
        if (own != null && tried.trial.id.equals(trials.idAt(own.revision))) {
            leftTrial = new TrialLease.Rejected(tried.revision, tried.trial.id, own.reason, false);
        }
        trials.clear();
        // With this mark, `addTrial` sees the end of the trial, and asks for a new confirmation.
        trials.add(tried.revision, tried.trial.id);
    }

    synchronized boolean hasPassedWith(long revision) {
        return probed.limit(applied(revision)) >= revision;
    }

    /** Returns false if steps do not affect the report. */
    synchronized boolean needsSteps() {
        return isManual || reason != null || readiness != null;
    }

    /** Must be called for the first copy, which the program must apply like a step. */
    synchronized void start(long revision) {
        startStep(0, revision);
    }

    private void startStep(long before, long revision) {
        probed.add(before, revision);
        // After a restore, earlier revisions belong to another history.
        if (revision < step) {
            confirmed = 0;
            withdrawFailures(Long.MAX_VALUE);
        }
        if (revision < step || !isManual) reason = null;
        step = revision;
    }

    /**
     * Must be called before the program sees the step.
     *
     * @param before the revision of the copy before the step
     */
    synchronized void add(Step next, long before) {
        if (next.changes().stream().noneMatch(this::uses)) return;
        long applied = before < next.revision() ? before : 0;
        if (reason != null) applied = Math.max(0, Math.min(applied, rejected - 1));
        // A listener can still be busy after this step has ended the failure of another one.
        for (Listener listener : listeners.values()) {
            if (listener.failure != null) applied = Math.min(applied, listener.failure.applied());
        }
        for (Listener listener : listeners.values()) {
            if (listener.hasEnded) continue;
            listener.busyAfter = Math.min(listener.busyAfter, applied);
            listener.newestStep = next.revision();
        }
        startStep(before, next.revision());
    }

    private boolean uses(Change change) {
        return collections == null || collections.contains(change.collection());
    }

    /** The new listener replaces one that an exception has ended, and can repair its failure. */
    synchronized void addListener(Object mailbox) {
        if (isManual) return;
        Listener listener = new Listener();
        for (Listener other : listeners.values()) {
            if (!other.hasEnded) continue;
            listener.failure = other.failure;
            listeners.values().remove(other);
            break;
        }
        listeners.put(mailbox, listener);
    }

    /** @param keepsFailure true if the program has not asked for the end of the listener */
    synchronized void removeListener(Object mailbox, boolean keepsFailure) {
        Listener listener = listeners.get(mailbox);
        if (listener == null || listener.hasEnded) return;
        listener.hasEnded = true;
        listener.busyAfter = Listener.IDLE;
        if (!keepsFailure || listener.failure == null) listeners.remove(mailbox);
    }

    /**
     * Records the end of a call, and returns true if the report may have changed.
     *
     * @param error null after a success
     */
    synchronized boolean finish(Object mailbox, Step done, Throwable error) {
        Listener listener = listeners.get(mailbox);
        if (listener == null) return false;
        List<Change> changes = done.changes().stream().filter(this::uses).toList();
        if (error == null) listener.succeed(changes);
        else if (!changes.isEmpty()) listener.fail(done.revision(), changes, error);
        if (listener.busyAfter == Listener.IDLE) return !changes.isEmpty();
        listener.busyAfter = done.revision() >= listener.newestStep ? Listener.IDLE : done.revision();
        return true;
    }

    /** Returns true while a listener has not finished a step. */
    synchronized boolean isBusy() {
        return listeners.values().stream().anyMatch(listener -> listener.busyAfter != Listener.IDLE);
    }

    synchronized void confirm(long revision) {
        confirmed = Math.max(confirmed, revision);
        if (revision >= rejected) reason = null;
        withdrawFailures(revision);
    }

    private void withdrawFailures(long revisionMax) {
        for (Listener listener : listeners.values()) {
            if (listener.failure != null && listener.failure.revision() <= revisionMax) listener.failure = null;
        }
        listeners.values().removeIf(listener -> listener.hasEnded && listener.failure == null);
    }

    synchronized void reject(long revision, String why) {
        confirmed = Math.max(0, Math.min(confirmed, revision - 1));
        rejected = revision;
        reason = String.valueOf(why);
    }

    /** Returns true if an applied change waits for the start of a probe, which then causes a report. */
    synchronized boolean needsProbe(long copyRevision) {
        return readiness != null && probed.isBehind(applied(copyRevision));
    }

    /** Returns true if this is the first probe after a change. */
    synchronized boolean startProbe(long copyRevision) {
        boolean isAfterChange = needsProbe(copyRevision);
        probed.start(applied(copyRevision));
        return isAfterChange;
    }

    synchronized void setReadiness(Readiness next, boolean hasPassed) {
        readiness = next;
        if (hasPassed) probed.pass();
    }

    /**
     * Returns the body of {@code POST /tenants/{tenant}/consumers}.
     *
     * @param copyRevision the revision of the copy, which also advances without a step
     * @param rejection null unless the validator rejects the newest state
     * @param trialRejection null unless the validator rejects only the trial of the node
     */
    Report report(long copyRevision, Rejection rejection, Rejection trialRejection, Ending ending) {
        String names = collections == null ? ""
            : collections.stream().map(Json::quote).collect(Collectors.joining(",", ",\"collections\":[", "]"));
        String start = "{\"name\":" + Json.quote(name) + ",\"instance\":" + Json.quote(instance()) + names
            + (inherit ? ",\"inherit\":true" : "") + ending.members;
        // The revision and the readiness must describe the same moment.
        synchronized (this) {
            String common = start + revisionMembers(copyRevision, rejection, trialRejection);
            return new Report(common + newMembers() + "}", common + "}");
        }
    }

    private String newMembers() {
        return (isJob ? ",\"job\":true" : "") + (readiness == null ? "" : ",\"readiness\":" + readiness.json());
    }

    private long applied(long copyRevision) {
        long applied = copyRevision;
        if (isManual && confirmed < step) applied = Math.min(applied, confirmed);
        if (reason != null) applied = Math.max(0, Math.min(applied, rejected - 1));
        for (Listener listener : listeners.values()) {
            applied = Math.min(applied, Math.max(listener.busyAfter, confirmed));
            if (listener.failure != null) applied = Math.min(applied, listener.failure.applied());
        }
        return applied;
    }

    private String revisionMembers(long copyRevision, Rejection rejection, Rejection trialRejection) {
        long applied = applied(rejection == null ? copyRevision : rejection.acceptedRevision());
        if (readiness != null) applied = probed.limit(applied);
        String members = ",\"revision\":" + applied + trialMember(trials.idAt(applied));
        if (rejection != null) return members + rejectedMember(rejection);
        // A report has room for one rejection, so the newer one wins.
        Failure own = ownFailure();
        long failedAt = own == null ? -1 : own.revision;
        TrialLease.Rejected left = leftTrial;
        if (left != null && left.revision() >= failedAt) {
            return members + rejectedMember(left.revision(), left.trialId(), left.reason(), left.isCutOff());
        }
        if (trialRejection != null && trialRejection.copy().revision > failedAt) {
            return members + rejectedMember(trialRejection);
        }
        return own == null ? members : members + rejectedMember(failedAt, trials.idAt(failedAt), own.reason, false);
    }

    /** Returns the rejection by the program, or else the newest failure of a listener, or null. */
    private Failure ownFailure() {
        if (reason != null) return new Failure(rejected, reason);
        Listener.Failure failure = null;
        for (Listener listener : listeners.values()) {
            if (listener.failure == null) continue;
            if (failure == null || listener.failure.revision() > failure.revision()) failure = listener.failure;
        }
        return failure == null ? null : new Failure(failure.revision(), failure.reason());
    }

    private static String trialMember(String trialId) {
        return trialId == null ? "" : ",\"trial\":" + Json.quote(trialId);
    }

    private static String rejectedMember(Rejection rejection) {
        return rejectedMember(rejection.copy().revision, rejection.copy().trial.id, rejection.reason(), false);
    }

    private static String rejectedMember(long revision, String trialId, String why, boolean isCutOff) {
        return ",\"rejected\":{\"revision\":" + revision + trialMember(trialId) + reasonMember(why)
            + (isCutOff ? CUT_OFF_MEMBER : "") + "}";
    }

    static String reasonMember(String why) {
        // A node refuses unpaired surrogates.
        String text = shorten(why, REASON_LENGTH_MAX).replaceAll("\\p{Cs}", "\ufffd");
        return ",\"reason\":" + Json.quote(text);
    }
}
