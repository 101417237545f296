package io.changewell.client;

import java.time.Instant;
import java.util.AbstractMap;
import java.util.AbstractSet;
import java.util.Comparator;
import java.util.Iterator;
import java.util.Map;
import java.util.NoSuchElementException;
import java.util.Set;
import java.util.SortedMap;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * A collection of a {@link Replica} as an unmodifiable map, sorted by key. The map is live: each call reads the newest
 * data. Repeated reads of a value take no lock. An iteration sees the data of its start. To read several keys
 * at the same revision, use {@link #at(View)}.
 *
 * <p>Each value is decoded when it is first read. If the decoder throws an unchecked exception, the method that reads
 * the value throws the same exception. If the decoder throws a checked exception, the method throws an
 * {@code IllegalArgumentException} with this cause.
 *
 * @param <V> the type of the decoded values
 */
public final class ReplicaMap<V> extends AbstractMap<String, V> implements SortedMap<String, V> {
    private final Supplier<View> views;
    private final Function<View, Tree<String, Row>> rows;
    /** Finds the newest value of a key faster than the tree. Null if this map has no cache. */
    private final Function<String, V> cached;
    private final Decoder<V> decoder;
    /** Adds an index of the collection to the replica. Null if this map is the result of an index. */
    private final Consumer<Index<?, ?>> indexes;
    /** The first key, or null. */
    private final String from;
    /** The key after the last key, or null. */
    private final String to;

    ReplicaMap(Supplier<View> views, Function<View, Tree<String, Row>> rows, Function<String, V> cached,
            Decoder<V> decoder, Consumer<Index<?, ?>> indexes, String from, String to) {
        this.views = views;
        this.rows = rows;
        this.cached = cached;
        this.decoder = decoder;
        this.indexes = indexes;
        this.from = from;
        this.to = to;
    }

    /** Returns the rows of the whole collection at the current revision. */
    private Tree<String, Row> tree() {
        return rows.apply(views.get());
    }

    /** Returns the position of the first row of this map. */
    private int start(Tree<String, Row> tree) {
        return from == null ? 0 : Tree.rank(tree, from);
    }

    /** Returns the position after the last row of this map. */
    private int end(Tree<String, Row> tree) {
        return Math.max(start(tree), to == null ? Tree.size(tree) : Tree.rank(tree, to));
    }

    private boolean isInRange(String key) {
        return (from == null || key.compareTo(from) >= 0) && (to == null || key.compareTo(to) < 0);
    }

    private Row row(Object key) {
        return isInRange((String) key) ? Tree.get(tree(), (String) key) : null;
    }

    /**
     * Returns the decoded value of a key.
     *
     * @param key the key
     * @return the value, or null if the key does not exist
     */
    @Override
    public V get(Object key) {
        if (cached != null && isInRange((String) key)) return cached.apply((String) key);
        Row row = row(key);
        return row == null ? null : row.decode(decoder);
    }

    /**
     * Returns the value of a key with its JSON text, revision and time.
     *
     * @param key the key
     * @return the entry, or null if the key does not exist
     */
    public Versioned<V> entry(String key) {
        Row row = row(key);
        return row == null ? null
            : new Versioned<>(row.decode(decoder), row.text, row.revision, Instant.ofEpochMilli(row.timestamp));
    }

    /**
     * Returns the tenant that has a value. The revision of a key can go down when its source changes.
     *
     * @param key the key
     * @return its name at the time when the replica received the value; null if the key does not exist, or without
     *     {@link ReplicaBuilder#inherit()}
     */
    public String sourceOf(String key) {
        Row row = row(key);
        return row == null ? null : row.from;
    }

    /**
     * Returns when a key ends.
     *
     * @param key the key
     * @return its time to live or its lease; null if the key is permanent or does not exist
     */
    public Expiry expiryOf(String key) {
        Row row = row(key);
        return row == null ? null : row.expiry;
    }

    /**
     * Returns this collection at the revision of a view.
     *
     * @param view the view, from {@link Replica#view()}
     * @return a map that never changes
     */
    public ReplicaMap<V> at(View view) {
        return new ReplicaMap<>(() -> view, rows, null, decoder, indexes, from, to);
    }

    /**
     * Returns the entries whose keys start with a prefix.
     *
     * @param prefix the prefix, such as {@code "eu/"}
     * @return a live map
     */
    public ReplicaMap<V> prefix(String prefix) {
        if (prefix.isEmpty()) return this;
        int last = prefix.length() - 1;
        return subMap(prefix, prefix.substring(0, last) + (char) (prefix.charAt(last) + 1));
    }

    /**
     * Creates an index of the whole collection. Entries for which the property is null, or whose value cannot be
     * decoded, are not in the index. If the function or the decoder throws an exception, the first one is logged.
     *
     * @param property returns the property of a value, for example {@code Setting::owner}. The replica calls this
     *     function while it applies changes, so it must be fast and must not block.
     * @param <K> the type of the property
     * @return the index
     * @throws UnsupportedOperationException if this map is the result of an index
     */
    public <K extends Comparable<? super K>> Index<K, V> index(Function<? super V, ? extends K> property) {
        if (indexes == null) throw new UnsupportedOperationException("Create the index from the map of a collection.");
        Index<K, V> index = new Index<>(rows, decoder, property, views);
        indexes.accept(index);
        return index;
    }

    @Override
    public boolean containsKey(Object key) {
        return row(key) != null;
    }

    @Override
    public int size() {
        Tree<String, Row> tree = tree();
        return end(tree) - start(tree);
    }

    @Override
    public Set<Map.Entry<String, V>> entrySet() {
        return new AbstractSet<>() {
            @Override
            public int size() {
                return ReplicaMap.this.size();
            }

            @Override
            public Iterator<Map.Entry<String, V>> iterator() {
                Tree<String, Row> tree = tree();
                return Tree.iterator(tree, start(tree), end(tree), LazyEntry::new);
            }
        };
    }

    /** Decodes the value only if it is read, so that an iteration over the keys decodes nothing. */
    private final class LazyEntry implements Map.Entry<String, V> {
        private final Map.Entry<String, Row> entry;

        LazyEntry(Map.Entry<String, Row> entry) {
            this.entry = entry;
        }

        @Override
        public String getKey() {
            return entry.getKey();
        }

        @Override
        public V getValue() {
            return entry.getValue().decode(decoder);
        }

        @Override
        public V setValue(V value) {
            throw new UnsupportedOperationException("The map cannot be modified.");
        }

        @Override
        public boolean equals(Object other) {
            return other instanceof Map.Entry<?, ?> && new SimpleImmutableEntry<>(this).equals(other);
        }

        @Override
        public int hashCode() {
            return new SimpleImmutableEntry<>(this).hashCode();
        }

        @Override
        public String toString() {
            return getKey() + "=" + getValue();
        }
    }

    /** Returns null, because the keys have their natural order. */
    @Override
    public Comparator<? super String> comparator() {
        return null;
    }

    @Override
    public ReplicaMap<V> subMap(String fromKey, String toKey) {
        if (fromKey.compareTo(toKey) > 0) throw new IllegalArgumentException("fromKey is greater than toKey.");
        return tailMap(fromKey).headMap(toKey);
    }

    @Override
    public ReplicaMap<V> headMap(String toKey) {
        String end = to == null || toKey.compareTo(to) < 0 ? toKey : to;
        return new ReplicaMap<>(views, rows, cached, decoder, indexes, from, end);
    }

    @Override
    public ReplicaMap<V> tailMap(String fromKey) {
        String start = from == null || fromKey.compareTo(from) > 0 ? fromKey : from;
        return new ReplicaMap<>(views, rows, cached, decoder, indexes, start, to);
    }

    @Override
    public String firstKey() {
        return keySet().iterator().next();
    }

    @Override
    public String lastKey() {
        Tree<String, Row> tree = tree();
        if (start(tree) == end(tree)) throw new NoSuchElementException("The map is empty.");
        return Tree.at(tree, end(tree) - 1).getKey();
    }
}
