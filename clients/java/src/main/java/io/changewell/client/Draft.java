package io.changewell.client;

import java.util.AbstractMap.SimpleImmutableEntry;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/** A collection while edits are applied to it. */
final class Draft {
    private Copy.Rows rows;
    /** The edits of an empty collection. Sorting them once is faster than adding each to an immutable tree. */
    private final List<Map.Entry<String, Row>> first = new ArrayList<>();
    /** True if {@link #first} has ascending keys and no deletions, like a file that this library has created. */
    private boolean isSorted = true;

    /** @param rows the current rows, or null if the collection does not exist */
    Draft(Copy.Rows rows) {
        this.rows = rows;
    }

    /** @param row null deletes the key, if it exists */
    void put(String key, Row row) {
        if (rows != null && rows.tree != null) {
            rows = new Copy.Rows(row == null ? Tree.remove(rows.tree, key) : Tree.put(rows.tree, key, row));
        } else if (row != null || !first.isEmpty()) {
            isSorted &= row != null && (first.isEmpty() || first.get(first.size() - 1).getKey().compareTo(key) < 0);
            first.add(new SimpleImmutableEntry<>(key, row));
        }
    }

    /** Returns null if the collection does not exist. */
    Copy.Rows rows() {
        return first.isEmpty() ? rows : new Copy.Rows(Tree.of(isSorted ? first : newestRows()));
    }

    private List<Map.Entry<String, Row>> newestRows() {
        // The sort is stable, so the newest edit of each key remains the last one.
        first.sort(Map.Entry.comparingByKey());
        List<Map.Entry<String, Row>> newest = new ArrayList<>();
        for (int at = 0; at < first.size(); at++) {
            Map.Entry<String, Row> edit = first.get(at);
            boolean isNewest = at + 1 == first.size() || !first.get(at + 1).getKey().equals(edit.getKey());
            if (isNewest && edit.getValue() != null) newest.add(edit);
        }
        return newest;
    }
}
