package io.changewell.client;

import java.util.Collections;
import java.util.HashMap;
import java.util.Map;
import java.util.SortedSet;
import java.util.TreeSet;

/**
 * All collections of a replica at one revision. A view never changes and needs no {@code close}. Read a collection in
 * the view with {@link ReplicaMap#at(View)}.
 */
public final class View {
    final Copy copy;
    private final Map<Index<?, ?>, Tree<?, Tree<String, Row>>> indexes;

    View(Copy copy, Map<Index<?, ?>, Tree<?, Tree<String, Row>>> indexes) {
        this.copy = copy;
        this.indexes = indexes;
    }

    /**
     * Returns the revision of the view.
     *
     * @return the view contains exactly the changes up to this revision
     */
    public long revision() {
        return copy.revision;
    }

    /**
     * Returns the names of the collections.
     *
     * @return an unmodifiable, sorted set
     */
    public SortedSet<String> collections() {
        SortedSet<String> names = new TreeSet<>();
        Tree.iterator(copy.collections, 0, Tree.size(copy.collections), Map.Entry::getKey)
            .forEachRemaining(names::add);
        return Collections.unmodifiableSortedSet(names);
    }

    @SuppressWarnings("unchecked")
    <K extends Comparable<? super K>> Tree<K, Tree<String, Row>> index(Index<K, ?> index) {
        return (Tree<K, Tree<String, Row>>) indexes.get(index);
    }

    /** Returns this view with another index. */
    View with(Index<?, ?> index) {
        Map<Index<?, ?>, Tree<?, Tree<String, Row>>> all = new HashMap<>(indexes);
        all.put(index, index.update(null, null, index.rows.apply(this)));
        return new View(copy, all);
    }

    /** Returns a view of a later copy with the same indexes. */
    View advance(Copy later) {
        Map<Index<?, ?>, Tree<?, Tree<String, Row>>> all = new HashMap<>(indexes);
        View next = new View(later, all);
        all.replaceAll((index, tree) -> index.update(tree, index.rows.apply(this), index.rows.apply(next)));
        return next;
    }
}
