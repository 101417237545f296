package io.changewell.client;

import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;

/**
 * The newest view of a replica. Values that were read are also cached in hash maps, because a tree needs many
 * comparisons to find a key. While a step changes the caches, readers use the tree, so they never see a part of a step.
 */
final class NewestView {
    /** Limits the memory if a program reads collections with arbitrary names. */
    private static final int CACHES_MAX = 10_000;

    /** The decoded values of each collection, by key. */
    private final Map<String, Map<String, Object>> caches = new ConcurrentHashMap<>();
    /** The decoder of each cache. A cache for every decoder could use unlimited memory. */
    private final Map<String, Decoder<?>> decoders = new HashMap<>();
    /** Odd while the caches change. */
    private volatile long version;
    private volatile View view = new View(Copy.NONE, new HashMap<>(), null);

    View get() {
        return view;
    }

    /** Returns a lookup function for the newest values. Returns null if this decoder has no cache. */
    synchronized <V> Function<String, V> cachedValues(String collection, Decoder<V> decoder) {
        if (decoders.size() < CACHES_MAX && decoders.putIfAbsent(collection, decoder) == null) {
            caches.put(collection, new ConcurrentHashMap<>());
        }
        if (decoders.get(collection) != decoder) return null;
        @SuppressWarnings("unchecked")
        Map<String, V> cache = (Map<String, V>) caches.get(collection);
        return key -> {
            long start = version;
            V known = cache.get(key);
            // A reader that sees a change of a ConcurrentHashMap also sees the version that was written before it.
            boolean isValid = known != null && (start & 1) == 0 && version == start;
            return isValid ? known : load(collection, key, decoder, cache);
        };
    }

    private <V> V load(String collection, String key, Decoder<V> decoder, Map<String, V> cache) {
        View seen = view;
        Row row = Tree.get(seen.copy.rows(collection), key);
        if (row == null) return null;
        V value = row.decode(decoder);
        // A step replaces the view before it removes values, and each removal waits for this function.
        cache.computeIfAbsent(key, same -> view == seen ? value : null);
        return value;
    }

    /** Makes a view visible. Calls must not overlap. */
    void set(View next) {
        Copy before = view.copy;
        long start = version;
        version = start | 1;
        view = next;
        // An odd version means that an OutOfMemoryError has interrupted the last step.
        if ((start & 1) == 1) for (Map<String, Object> cache : caches.values()) cache.clear();
        Tree.compare(before.collections, next.copy.collections, this::removeChanged);
        version = (start | 1) + 1;
    }

    private void removeChanged(String collection, Copy.Rows before, Copy.Rows after) {
        Map<String, Object> cache = caches.get(collection);
        if (cache == null || before == null) return;
        Tree.compare(before.tree, after == null ? null : after.tree, (key, old, row) -> cache.remove(key));
    }
}
