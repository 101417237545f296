package io.changewell.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Function;
import org.junit.jupiter.api.Test;

class NewestViewTest {
    private static final int KEYS = 50;

    private final NewestView newest = new NewestView();

    private void apply(long revision, List<Edit> edits) {
        newest.set(newest.get().advance(newest.get().copy.apply(edits, revision)));
    }

    @Test
    void neverShowsAPartOfAStep() {
        Function<String, Long> revisionOf = newest.cachedValues("s", Long::valueOf);
        AtomicBoolean isDone = new AtomicBoolean();
        // In each step, all keys get the same revision. Later reads must not return an older one.
        CompletableFuture<Long> reader = CompletableFuture.supplyAsync(() -> {
            long last = 0;
            while (!isDone.get()) {
                for (int key = 0; key < KEYS; key++) {
                    long revision = Objects.requireNonNullElse(revisionOf.apply("key " + key), 0L);
                    assertTrue(revision >= last, revision + " after " + last);
                    last = revision;
                }
            }
            return last;
        });
        for (long revision = 1; revision <= 20_000; revision++) {
            List<Edit> edits = new ArrayList<>();
            Row row = new Row(Long.toString(revision), revision, 0);
            for (int key = 0; key < KEYS; key++) edits.add(new Edit.Put("s", "key " + key, row));
            apply(revision, edits);
        }
        isDone.set(true);
        assertTrue(reader.join() > 0);
    }

    @Test
    void hasNoValuesOfDeletedKeysAndCollections() {
        Function<String, String> s = newest.cachedValues("s", Row.TEXT);
        Function<String, String> t = newest.cachedValues("t", Row.TEXT);
        Row row = new Row("1", 1, 0);
        apply(1, List.of(new Edit.Put("s", "a", row), new Edit.Put("s", "b", row), new Edit.Put("t", "a", row)));
        assertEquals("111", s.apply("a") + s.apply("b") + t.apply("a"));
        apply(2, List.of(new Edit.Put("s", "a", null), new Edit.Reset("t", false)));
        assertNull(s.apply("a"));
        assertNull(t.apply("a"));
        assertEquals("1", s.apply("b"));
        apply(3, List.of(new Edit.Reset("t", true)));
        assertNull(t.apply("a"));
    }

    @Test
    void cachesOnlyTheValuesOfTheFirstDecoder() {
        assertNotNull(newest.cachedValues("s", Row.TEXT));
        assertNull(newest.cachedValues("s", Long::valueOf));
        assertNotNull(newest.cachedValues("s", Row.TEXT));
    }
}
