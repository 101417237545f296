package io.changewell.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotSame;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

class TreeTest {
    private static <V> Map<Integer, V> mapOf(Tree<Integer, V> tree) {
        Map<Integer, V> map = new TreeMap<>();
        List<Integer> order = new ArrayList<>();
        Tree.iterator(tree, 0, Tree.size(tree), each -> each).forEachRemaining(entry -> {
            map.put(entry.getKey(), entry.getValue());
            order.add(entry.getKey());
        });
        assertEquals(List.copyOf(map.keySet()), order);
        return map;
    }

    @Test
    void hasTheSameEntriesAsTreeMapAfterRandomChanges() {
        for (int seed = 0; seed < 200; seed++) {
            Random random = new Random(seed);
            int keys = 1 + random.nextInt(300);
            TreeMap<Integer, Object> expected = new TreeMap<>();
            Tree<Integer, Object> tree = null;
            for (int i = 0; i < 1000; i++) {
                int key = random.nextInt(keys);
                // Phases with more deletions than insertions also test the balance after deletions.
                if (random.nextInt(3) == i / 250 % 2) {
                    Object value = new Object();
                    expected.put(key, value);
                    tree = Tree.put(tree, key, value);
                } else {
                    expected.remove(key);
                    tree = Tree.remove(tree, key);
                }
            }
            assertEquals(expected, mapOf(tree), "seed " + seed);
            for (int key = -1; key <= keys; key++) {
                assertSame(expected.get(key), Tree.get(tree, key));
                assertEquals(expected.headMap(key).size(), Tree.rank(tree, key));
            }
        }
    }

    /** Counts how often keys are compared. */
    private record Key(int number, int[] comparisons) implements Comparable<Key> {
        @Override
        public int compareTo(Key other) {
            comparisons[0]++;
            return Integer.compare(number, other.number);
        }
    }

    @Test
    void staysBalanced() {
        int[] comparisons = {0};
        Tree<Key, String> tree = null;
        for (int i = 0; i < 100_000; i++) tree = Tree.put(tree, new Key(i, comparisons), "");
        for (int i = 0; i < 90_000; i++) tree = Tree.remove(tree, new Key(i, comparisons));
        // A subtree has at most 3/4 of the weight of its parent.
        double levels = Math.log(10_000) / Math.log(4.0 / 3);
        for (int i = 90_000; i < 100_000; i++) {
            comparisons[0] = 0;
            assertEquals("", Tree.get(tree, new Key(i, comparisons)));
            assertTrue(comparisons[0] <= levels, comparisons[0] + " comparisons");
        }
    }

    @Test
    void doesNotChangeOlderTrees() {
        Tree<Integer, String> before = Tree.put(Tree.put(null, 1, "a"), 2, "b");
        Tree<Integer, String> after = Tree.remove(Tree.put(before, 1, "c"), 2);
        assertEquals(Map.of(1, "a", 2, "b"), mapOf(before));
        assertEquals(Map.of(1, "c"), mapOf(after));
        assertSame(before, Tree.remove(before, 3));
    }

    @Test
    void iteratesOverAPartOfTheEntries() {
        TreeMap<Integer, String> entries = new TreeMap<>();
        for (int i = 0; i < 50; i++) entries.put(i, "");
        Tree<Integer, String> tree = Tree.of(new ArrayList<>(entries.entrySet()));
        for (int from = 0; from <= 50; from++) {
            List<Integer> keys = new ArrayList<>();
            Tree.iterator(tree, from, 50, Map.Entry::getKey).forEachRemaining(keys::add);
            assertEquals(List.copyOf(entries.tailMap(from).keySet()), keys);
        }
    }

    @Test
    void reportsTheDifferencesOfTwoTrees() {
        for (int seed = 0; seed < 300; seed++) {
            Random random = new Random(seed);
            Tree<Integer, Object> before = null;
            for (int i = random.nextInt(200); i > 0; i--) before = Tree.put(before, random.nextInt(300), new Object());
            Tree<Integer, Object> after = before;
            for (int i = random.nextInt(50); i > 0; i--) {
                after = random.nextBoolean()
                    ? Tree.put(after, random.nextInt(300), new Object()) : Tree.remove(after, random.nextInt(300));
            }
            Map<Integer, Object> patched = mapOf(before);
            List<Integer> keys = new ArrayList<>();
            Tree.compare(before, after, (key, old, now) -> {
                assertSame(old, patched.get(key));
                assertNotSame(old, now);
                if (now == null) patched.remove(key);
                else patched.put(key, now);
                keys.add(key);
            });
            assertEquals(mapOf(after), patched, "seed " + seed);
            assertEquals(keys.stream().sorted().distinct().toList(), keys);
        }
    }

    @Test
    void skipsSharedSubtreesWhenItComparesTrees() {
        int[] comparisons = {0};
        Tree<Key, Integer> before = null;
        for (int i = 0; i < 10_000; i++) before = Tree.put(before, new Key(i, comparisons), i);
        Tree<Key, Integer> after = Tree.put(before, new Key(5000, comparisons), -1);
        after = Tree.remove(after, new Key(7000, comparisons));
        comparisons[0] = 0;
        List<Integer> changed = new ArrayList<>();
        Tree.compare(before, after, (key, old, now) -> changed.add(key.number));
        assertEquals(List.of(5000, 7000), changed);
        assertTrue(comparisons[0] < 200, comparisons[0] + " comparisons");
    }
}
