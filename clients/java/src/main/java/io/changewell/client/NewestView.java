package io.changewell.client;

import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

/**
 * The newest view of a replica. Its rows are also in hash maps, because a tree needs many comparisons to find a key.
 * Readers take no lock. While the hash maps change, they use the tree, so that they never see a part of a step.
 */
final class NewestView {
    private final Map<String, Map<String, Row>> hashed = new ConcurrentHashMap<>();
    /** Odd while the hash maps change. */
    private volatile long version;
    private volatile View view = new View(Copy.NONE, new HashMap<>());

    View get() {
        return view;
    }

    /** Returns the newest row of a key, or null. */
    Row row(String collection, String key) {
        long start = version;
        if (start % 2 == 0) {
            Map<String, Row> rows = hashed.get(collection);
            Row row = rows == null ? null : rows.get(key);
            // A reader that sees a change of a ConcurrentHashMap also sees the version that was written before it.
            if (version == start) return row;
        }
        return Tree.get(view.copy.rows(collection), key);
    }

    /** Makes a view visible. The caller must hold a lock. */
    void set(View next) {
        Copy before = view.copy;
        if (before.collections() != next.copy.collections()) {
            long start = version;
            if (start % 2 == 1) {
                // An OutOfMemoryError has interrupted the last change.
                hashed.clear();
                before = Copy.NONE;
            }
            version = start | 1;
            Tree.compare(before.collections(), next.copy.collections(), this::update);
            view = next;
            version = (start | 1) + 1;
        } else {
            view = next;
        }
    }

    private void update(String collection, Copy.Rows before, Copy.Rows after) {
        if (after == null) {
            hashed.remove(collection);
            return;
        }
        if (before == null) hashed.put(collection, new ConcurrentHashMap<>(Tree.size(after.tree())));
        Map<String, Row> rows = hashed.get(collection);
        Tree.compare(before == null ? null : before.tree(), after.tree(), (key, old, row) -> {
            if (row == null) rows.remove(key);
            else rows.put(key, row);
        });
    }
}
