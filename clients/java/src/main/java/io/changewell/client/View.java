package io.changewell.client;

import java.time.Instant;
import java.util.Collections;
import java.util.HashMap;
import java.util.Map;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeSet;

/**
 * All collections of a replica at one revision. A view never changes and needs no {@code close}. Read a collection in
 * the view with {@link ReplicaMap#at(View)}.
 */
public final class View {
    final Copy copy;
    private final Map<Index<?, ?>, Tree<?, Tree<String, Row>>> indexes;
    /** Null if the replica has none. */
    private final Decrypter decrypter;

    View(Copy copy, Map<Index<?, ?>, Tree<?, Tree<String, Row>>> indexes, Decrypter decrypter) {
        this.copy = copy;
        this.indexes = indexes;
        this.decrypter = decrypter;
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

    /**
     * Returns a collection with JSON texts as values.
     *
     * @param name the name of the collection
     * @return an unmodifiable map, which is empty if the collection does not exist
     */
    public SortedMap<String, String> collection(String name) {
        return new ReplicaMap<>(() -> this, view -> copy.rows(name), null, Row.TEXT, null, null, null);
    }

    /**
     * Returns a value with its revision and the tenant that has it.
     *
     * @param collection the name of the collection
     * @param key the key
     * @return null if the key does not exist; {@link Effective#from()} is null without inheritance
     */
    public Effective effective(String collection, String key) {
        Row row = Tree.get(copy.rows(collection), key);
        if (row == null) return null;
        Instant timestamp = Instant.ofEpochMilli(row.timestamp);
        return new Effective(new Versioned<>(row.text, row.text, row.revision, timestamp), row.from, row.expiry);
    }

    /**
     * Like {@link Replica#unseal(String, String)}, at the revision of this view.
     *
     * @param collection the name of the collection
     * @param key the key
     * @return the JSON text of the value, or null if the key does not exist
     */
    public String unseal(String collection, String key) {
        Row row = Tree.get(copy.rows(collection), key);
        return row == null ? null : SealedValues.open(row.text, collection, key, decrypter);
    }

    @SuppressWarnings("unchecked")
    <K extends Comparable<? super K>> Tree<K, Tree<String, Row>> index(Index<K, ?> index) {
        return (Tree<K, Tree<String, Row>>) indexes.get(index);
    }

    /** Returns this view with another index. */
    View with(Index<?, ?> index) {
        Map<Index<?, ?>, Tree<?, Tree<String, Row>>> all = new HashMap<>(indexes);
        all.put(index, index.update(null, null, index.rows.apply(this)));
        return new View(copy, all, decrypter);
    }

    /** Returns a view of a later copy with the same indexes. */
    View advance(Copy later) {
        Map<Index<?, ?>, Tree<?, Tree<String, Row>>> all = new HashMap<>(indexes);
        View next = new View(later, all, decrypter);
        all.replaceAll((index, tree) -> index.update(tree, index.rows.apply(this), index.rows.apply(next)));
        return next;
    }
}
