package io.changewell.client;

import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;

/** Remembers which trial the program has seen at each revision. Requires the lock of the {@link ConsumerState}. */
final class TrialHistory {
    /** Older revisions count as having no trial. */
    static final int CHANGES_MAX = 1000;

    /** The id of each trial by its first revision. Null ends a trial. */
    private final TreeMap<Long, String> ids = new TreeMap<>();

    /** Returns null if the state had no trial. */
    String idAt(long revision) {
        Map.Entry<Long, String> entry = ids.floorEntry(revision);
        return entry == null ? null : entry.getValue();
    }

    void clear() {
        ids.clear();
    }

    /** @param id null if the state has no trial */
    void add(long revision, String id) {
        // After a restore, later revisions belong to another history.
        ids.tailMap(revision, false).clear();
        if (!Objects.equals(id, idAt(revision))) ids.put(revision, id);
        if (ids.size() > CHANGES_MAX) ids.pollFirstEntry();
    }
}
