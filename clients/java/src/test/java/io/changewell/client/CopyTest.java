package io.changewell.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;

import java.util.List;
import org.junit.jupiter.api.Test;

class CopyTest {
    private long revision;

    private Edit put(String collection, String key, String text) {
        return new Edit.Put(collection, key, new Row(text, ++revision, 0));
    }

    private Copy after(Copy copy, Edit... edits) {
        return copy.apply(List.of(edits), revision);
    }

    @Test
    void removesTheKeysOfACollectionThatWasCreatedAgain() {
        Copy before = after(Copy.NONE, put("s", "a", "1"), put("s", "b", "2"));
        Copy copy = after(before, new Edit.Reset("s", false), new Edit.Reset("s", true), put("s", "b", "3"));
        assertEquals(1, Tree.size(copy.rows("s")));
        assertEquals(List.of(new Change("s", "a", null, "1"), new Change("s", "b", "3", "2")),
            before.changesTo(copy, false));
    }

    @Test
    void keepsTheNewestEditOfEachKeyInANewCollection() {
        Copy copy = after(Copy.NONE, put("s", "c", "1"), put("s", "a", "1"), put("s", "b", "1"), put("s", "c", "2"),
            new Edit.Put("s", "a", null), new Edit.Put("s", "b", null), put("s", "a", "2"));
        assertEquals(List.of(new Change("s", "a", "2", null), new Change("s", "c", "2", null)),
            Copy.NONE.changesTo(copy, false));
    }

    @Test
    void ignoresADeletionInACollectionThatDoesNotExist() {
        assertNull(after(Copy.NONE, new Edit.Put("s", "a", null)).collections);
    }

    @Test
    void omitsAKeyThatWasSetAndDeletedInTheSameStep() {
        Copy before = after(Copy.NONE, new Edit.Reset("s", true));
        Copy copy = after(before, put("s", "a", "1"), new Edit.Put("s", "a", null));
        assertEquals(List.of(), before.changesTo(copy, false));
    }

    @Test
    void reportsAKeyWithTheSameTextOnlyIfTheCopyWasNotReloaded() {
        Copy before = after(Copy.NONE, put("s", "a", "1"));
        Copy copy = after(before, put("s", "a", "1"));
        assertEquals(List.of(new Change("s", "a", "1", "1")), before.changesTo(copy, false));
        assertEquals(List.of(), before.changesTo(copy, true));
    }

    @Test
    void mergesStepsByKey() {
        Step first = new Step(3, List.of(new Change("s", "a", "1", null), new Change("s", "b", "1", "0"),
            new Change("s", "c", null, "0")));
        Step second = new Step(5, List.of(new Change("s", "a", null, "1"), new Change("s", "b", "2", "1"),
            new Change("t", "a", "1", null)));
        assertEquals(new Step(5, List.of(new Change("s", "b", "2", "0"), new Change("s", "c", null, "0"),
            new Change("t", "a", "1", null))), first.merge(second));
    }
}
