package io.changewell.client;

import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.NoSuchElementException;
import java.util.function.Function;

/**
 * An immutable sorted map. Each change returns a new tree that shares most nodes with the old one, so readers need no
 * lock. An empty tree is null, therefore all operations are static.
 *
 * <p>This is a weight-balanced tree (Adams, "Efficient sets: a balancing act", 1993) with the parameters 3 and 2 from
 * Hirai and Yamamoto, "Balancing weight-balanced trees", 2011.
 */
final class Tree<K extends Comparable<? super K>, V> implements Map.Entry<K, V> {
    private static final int DELTA = 3;
    private static final int GAMMA = 2;

    private final K key;
    private final V value;
    private final Tree<K, V> left;
    private final Tree<K, V> right;
    private final int size;

    private Tree(K key, V value, Tree<K, V> left, Tree<K, V> right) {
        this.key = key;
        this.value = value;
        this.left = left;
        this.right = right;
        this.size = size(left) + size(right) + 1;
    }

    @Override
    public K getKey() {
        return key;
    }

    @Override
    public V getValue() {
        return value;
    }

    @Override
    public V setValue(V value) {
        throw new UnsupportedOperationException("The map cannot be modified.");
    }

    static int size(Tree<?, ?> tree) {
        return tree == null ? 0 : tree.size;
    }

    /** Returns the value of the key, or null. */
    static <K extends Comparable<? super K>, V> V get(Tree<K, V> tree, K key) {
        while (tree != null) {
            int order = key.compareTo(tree.key);
            if (order == 0) return tree.value;
            tree = order < 0 ? tree.left : tree.right;
        }
        return null;
    }

    /** Returns the number of keys that are smaller than the key. */
    static <K extends Comparable<? super K>, V> int rank(Tree<K, V> tree, K key) {
        int rank = 0;
        while (tree != null) {
            if (key.compareTo(tree.key) <= 0) tree = tree.left;
            else {
                rank += size(tree.left) + 1;
                tree = tree.right;
            }
        }
        return rank;
    }

    /** Returns the entry at the position, which starts at 0. */
    static <K extends Comparable<? super K>, V> Tree<K, V> at(Tree<K, V> tree, int position) {
        while (true) {
            int before = size(tree.left);
            if (position == before) return tree;
            if (position < before) tree = tree.left;
            else {
                position -= before + 1;
                tree = tree.right;
            }
        }
    }

    static <K extends Comparable<? super K>, V> Tree<K, V> put(Tree<K, V> tree, K key, V value) {
        if (tree == null) return new Tree<>(key, value, null, null);
        int order = key.compareTo(tree.key);
        if (order == 0) return new Tree<>(key, value, tree.left, tree.right);
        return order < 0
            ? balance(tree, put(tree.left, key, value), tree.right)
            : balance(tree, tree.left, put(tree.right, key, value));
    }

    static <K extends Comparable<? super K>, V> Tree<K, V> remove(Tree<K, V> tree, K key) {
        if (tree == null) return null;
        int order = key.compareTo(tree.key);
        if (order == 0) return join(tree.left, tree.right);
        Tree<K, V> left = order < 0 ? remove(tree.left, key) : tree.left;
        Tree<K, V> right = order > 0 ? remove(tree.right, key) : tree.right;
        return left == tree.left && right == tree.right ? tree : balance(tree, left, right);
    }

    /** Builds a tree from entries in the order of their keys. */
    static <K extends Comparable<? super K>, V> Tree<K, V> of(List<Map.Entry<K, V>> sorted) {
        return of(sorted, 0, sorted.size());
    }

    private static <K extends Comparable<? super K>, V> Tree<K, V> of(List<Map.Entry<K, V>> sorted, int from, int to) {
        if (from == to) return null;
        int middle = (from + to) / 2;
        Map.Entry<K, V> entry = sorted.get(middle);
        return new Tree<>(entry.getKey(), entry.getValue(), of(sorted, from, middle), of(sorted, middle + 1, to));
    }

    /** Joins two neighbours whose sizes differ by at most one removed entry. */
    private static <K extends Comparable<? super K>, V> Tree<K, V> join(Tree<K, V> left, Tree<K, V> right) {
        if (left == null) return right;
        if (right == null) return left;
        if (left.size > right.size) {
            Tree<K, V> last = at(left, left.size - 1);
            return balance(last, remove(left, last.key), right);
        }
        Tree<K, V> first = at(right, 0);
        return balance(first, left, remove(right, first.key));
    }

    /** Creates a node with the entry of {@code root}. One of the subtrees may have gained or lost one entry. */
    private static <K extends Comparable<? super K>, V> Tree<K, V> balance(
            Tree<K, V> root, Tree<K, V> left, Tree<K, V> right) {
        int leftWeight = size(left) + 1;
        int rightWeight = size(right) + 1;
        if (rightWeight > DELTA * leftWeight) {
            Tree<K, V> inner = right.left;
            if (size(inner) + 1 < GAMMA * (size(right.right) + 1)) {
                return node(right, node(root, left, inner), right.right);
            }
            return node(inner, node(root, left, inner.left), node(right, inner.right, right.right));
        }
        if (leftWeight > DELTA * rightWeight) {
            Tree<K, V> inner = left.right;
            if (size(inner) + 1 < GAMMA * (size(left.left) + 1)) {
                return node(left, left.left, node(root, inner, right));
            }
            return node(inner, node(left, left.left, inner.left), node(root, inner.right, right));
        }
        return node(root, left, right);
    }

    private static <K extends Comparable<? super K>, V> Tree<K, V> node(
            Tree<K, V> entry, Tree<K, V> left, Tree<K, V> right) {
        return new Tree<>(entry.key, entry.value, left, right);
    }

    /** Converts the entries whose positions are from {@code from} (inclusive) to {@code to} (exclusive). */
    static <K extends Comparable<? super K>, V, T> Iterator<T> iterator(
            Tree<K, V> tree, int from, int to, Function<Map.Entry<K, V>, T> convert) {
        Deque<Tree<K, V>> path = new ArrayDeque<>();
        for (int skip = from; tree != null;) {
            int before = size(tree.left);
            if (skip > before) {
                skip -= before + 1;
                tree = tree.right;
            } else {
                path.push(tree);
                tree = tree.left;
            }
        }
        return new Iterator<>() {
            private int left = to - from;

            @Override
            public boolean hasNext() {
                return left > 0;
            }

            @Override
            public T next() {
                if (left-- <= 0) throw new NoSuchElementException();
                Tree<K, V> entry = path.pop();
                for (Tree<K, V> next = entry.right; next != null; next = next.left) path.push(next);
                return convert.apply(entry);
            }
        };
    }

    /** Receives a key whose value differs between two trees. A missing value is null. */
    interface Difference<K, V> {
        void accept(K key, V before, V after);
    }

    /**
     * Reports the keys whose values are different objects, in order. Subtrees that both trees share are skipped, so the
     * time depends on the number of changes and not on the size of the trees.
     */
    static <K extends Comparable<? super K>, V> void compare(
            Tree<K, V> before, Tree<K, V> after, Difference<K, V> difference) {
        if (before == null) {
            reportAdded(after, difference);
            return;
        }
        Deque<Tree<K, V>> old = new ArrayDeque<>();
        Deque<Tree<K, V>> now = new ArrayDeque<>();
        old.push(before);
        if (after != null) now.push(after);
        while (!old.isEmpty() || !now.isEmpty()) {
            Tree<K, V> a = old.peek();
            Tree<K, V> b = now.peek();
            if (a == b) {
                old.pop();
                now.pop();
            } else if (size(a) > 1 && size(a) >= size(b)) split(old);
            else if (size(b) > 1) split(now);
            else {
                int order = a == null ? 1 : b == null ? -1 : a.key.compareTo(b.key);
                if (order <= 0) old.pop();
                if (order >= 0) now.pop();
                if (order < 0) difference.accept(a.key, a.value, null);
                else if (order > 0) difference.accept(b.key, null, b.value);
                else if (a.value != b.value) difference.accept(a.key, a.value, b.value);
            }
        }
    }

    private static <K extends Comparable<? super K>, V> void reportAdded(Tree<K, V> tree, Difference<K, V> difference) {
        for (; tree != null; tree = tree.right) {
            reportAdded(tree.left, difference);
            difference.accept(tree.key, null, tree.value);
        }
    }

    /** Replaces the first tree by its left subtree, its root entry and its right subtree. */
    private static <K extends Comparable<? super K>, V> void split(Deque<Tree<K, V>> trees) {
        Tree<K, V> tree = trees.pop();
        if (tree.right != null) trees.push(tree.right);
        trees.push(new Tree<>(tree.key, tree.value, null, null));
        if (tree.left != null) trees.push(tree.left);
    }
}
