package io.changewell.client;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * Changes that became visible at the same time. A step contains at most one change of each key.
 *
 * @param revision the revision of the replica after the step
 * @param changes the changes, ordered by collection and key; unmodifiable
 */
public record Step(long revision, List<Change> changes) {
    /**
     * Creates a step.
     *
     * @param revision the revision of the replica after the step
     * @param changes the changes, which are copied
     */
    public Step {
        changes = List.copyOf(changes);
    }

    /** Returns one step that has the effect of this step and the next one. */
    Step merge(Step next) {
        Map<List<String>, Change> merged = new LinkedHashMap<>();
        for (Change change : changes) merged.put(List.of(change.collection(), change.key()), change);
        for (Change change : next.changes) {
            merged.merge(List.of(change.collection(), change.key()), change, (first, last) ->
                first.previousText() == null && last.text() == null
                    ? null : new Change(last.collection(), last.key(), last.text(), first.previousText()));
        }
        return new Step(next.revision, List.copyOf(merged.values()));
    }
}
