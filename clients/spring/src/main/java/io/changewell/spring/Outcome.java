package io.changewell.spring;

import io.changewell.client.Replica;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;

/**
 * Says whether the application uses all values of the state with a revision.
 *
 * @param problems the properties that are not in effect, by name
 */
record Outcome(long revision, Map<String, Problem> problems) {
    static final Outcome NONE = new Outcome(0, Map.of());
    static final String NEEDS_RESTART = "needs a restart";

    /** @param since the revision that has caused the problem */
    record Problem(String reason, long since) {}

    /** A write that adds no problem must not get the blame for the earlier ones. */
    Outcome next(long newRevision, Map<String, String> reasons, Set<String> changed) {
        Set<String> roots = changed.stream().map(Names::rootOf).collect(Collectors.toSet());
        Map<String, Problem> next = new TreeMap<>();
        reasons.forEach((name, reason) -> {
            Problem old = roots.contains(name) ? null : problems.get(name);
            // A restore lowers the revision.
            next.put(name, new Problem(reason, old == null ? newRevision : Math.min(old.since, newRevision)));
        });
        return new Outcome(newRevision, next);
    }

    boolean needsOnlyRestart() {
        return !problems.isEmpty() && problems.values().stream().allMatch(each -> each.reason.equals(NEEDS_RESTART));
    }

    void report(Replica replica) {
        if (problems.isEmpty()) replica.confirm(revision);
        else replica.reject(problems.values().stream().mapToLong(Problem::since).max().orElseThrow(), describe());
    }

    /** Has only names, because all readers of the tenant can see the text. */
    String describe() {
        Map<String, String> namesByReason = new TreeMap<>();
        problems.forEach((name, problem) -> namesByReason.merge(problem.reason, name, (a, b) -> a + ", " + b));
        return namesByReason.entrySet().stream().map(each -> each.getValue() + " (" + each.getKey() + ")")
            .collect(Collectors.joining("; ", "Not in effect: ", ""));
    }
}
