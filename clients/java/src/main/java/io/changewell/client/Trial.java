package io.changewell.client;

import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;

/**
 * The changes that running rollouts would make to the values of this process. Immutable. The rules are in
 * docs/internals/trial-protocol.md.
 */
final class Trial {
    static final Trial NONE = new Trial(null, List.of());

    /** Null only for {@link #NONE}. */
    final String id;
    final List<Edit> edits;
    private final List<String> lines;
    /** A collection with a key, or a whole collection. */
    private final Set<List<String>> covered = new HashSet<>();

    /** @param lines the changes as the node has sent them */
    Trial(String id, List<String> lines) {
        this.id = id;
        this.lines = lines;
        edits = lines.stream().map(line -> FeedLine.parse(line).edit).filter(Objects::nonNull).toList();
        for (Edit edit : edits) {
            if (edit instanceof Edit.Put put) covered.add(List.of(put.collection(), put.key()));
            else if (edit instanceof Edit.Reset reset) covered.add(List.of(reset.collection()));
        }
    }

    /** Returns true if the trial sets or deletes the key. */
    boolean covers(String collection, String key) {
        return id != null && (covered.contains(List.of(collection, key)) || covered.contains(List.of(collection)));
    }

    /** Each stream repeats the trial, and its changes can differ under the same id. */
    @Override
    public boolean equals(Object other) {
        return this == other || other instanceof Trial trial && Objects.equals(id, trial.id)
            && lines.equals(trial.lines);
    }

    @Override
    public int hashCode() {
        return Objects.hashCode(id);
    }
}
