package io.changewell.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

class BlocksTest {
    private static final Edit.Identity ACME = new Edit.Identity("9bb11360990bbe26", "1", "acme");

    /** A file with its copy after each step, and the size of the file after each step. */
    private static final class Example {
        final ByteArrayOutputStream file = new ByteArrayOutputStream();
        final List<Blocks.Saved> steps = new ArrayList<>();
        final List<Integer> sizes = new ArrayList<>();

        Example() throws IOException {
            Blocks.writeHeader(file, new byte[8]);
        }

        void write(long revision, Edit... edits) throws IOException {
            Copy before = steps.isEmpty() ? Copy.NONE : steps.get(steps.size() - 1).copy;
            Blocks.Saved after = new Blocks.Saved(before.apply(List.of(edits), revision), revision * 1000);
            int size = file.size();
            long bytes = Blocks.write(file, before, after);
            assertEquals(file.size() - size, bytes);
            steps.add(after);
            sizes.add(file.size());
        }
    }

    private static Blocks.Saved read(byte[] file) throws IOException {
        return Blocks.read(new ByteArrayInputStream(file));
    }

    private static Map<String, Map<String, String>> dataOf(Copy copy) {
        Map<String, Map<String, String>> data = new TreeMap<>();
        Tree.iterator(copy.collections, 0, Tree.size(copy.collections), each -> each).forEachRemaining(collection -> {
            Map<String, String> rows = new TreeMap<>();
            Tree<String, Row> tree = collection.getValue().tree;
            Tree.iterator(tree, 0, Tree.size(tree), each -> each).forEachRemaining(entry -> {
                Row row = entry.getValue();
                rows.put(entry.getKey(), row.text + " " + row.revision + " " + row.timestamp);
            });
            data.put(collection.getKey(), rows);
        });
        return data;
    }

    private static void assertSameCopy(Blocks.Saved expected, Blocks.Saved actual) {
        assertEquals(expected.confirmedAt, actual.confirmedAt);
        assertEquals(expected.copy.revision, actual.copy.revision);
        assertEquals(expected.copy.identity, actual.copy.identity);
        assertEquals(dataOf(expected.copy), dataOf(actual.copy));
    }

    private static Edit put(String collection, String key, String text) {
        return new Edit.Put(collection, key, new Row(text, 7, 1_797_959_573_928L));
    }

    private static Example smallExample() throws IOException {
        Example example = new Example();
        example.write(3, ACME, new Edit.Reset("empty", true), put("settings", "ü/🙂", "{\"a\":1.0}"),
            put("settings", "b", "2"));
        example.write(4, new Edit.Put("settings", "b", null), put("settings", "c", "\"é\""));
        example.write(5);
        example.write(9, new Edit.Reset("empty", false), new Edit.Reset("settings", true),
            put("settings", "d", "null"));
        return example;
    }

    @Test
    void readsWhatItHasWritten() throws IOException {
        Example example = smallExample();
        for (int step = 0; step < example.steps.size(); step++) {
            byte[] file = Arrays.copyOf(example.file.toByteArray(), example.sizes.get(step));
            assertSameCopy(example.steps.get(step), read(file));
        }
    }

    @Test
    void readsTheLastWholeStepOfATruncatedFile() throws IOException {
        Example example = smallExample();
        byte[] file = example.file.toByteArray();
        for (int length = 0; length < file.length; length++) {
            Blocks.Saved actual = read(Arrays.copyOf(file, length));
            int step = -1;
            while (step + 1 < example.sizes.size() && example.sizes.get(step + 1) <= length) step++;
            if (step < 0) assertNull(actual);
            else assertSameCopy(example.steps.get(step), actual);
        }
    }

    @Test
    void readsTheStepsBeforeADamagedBit() throws IOException {
        Example example = smallExample();
        byte[] file = example.file.toByteArray();
        for (int bit = Blocks.HEADER_BYTES * 8; bit < file.length * 8; bit++) {
            byte[] damaged = file.clone();
            damaged[bit / 8] ^= (byte) (1 << bit % 8);
            Blocks.Saved actual = read(damaged);
            int step = -1;
            while (example.sizes.get(step + 1) <= bit / 8) step++;
            if (step < 0) assertNull(actual);
            else assertSameCopy(example.steps.get(step), actual);
        }
    }

    @Test
    void ignoresZerosAtTheEnd() throws IOException {
        Example example = smallExample();
        byte[] file = example.file.toByteArray();
        assertSameCopy(example.steps.get(3), read(Arrays.copyOf(file, file.length + 4096)));
    }

    @Test
    void readsAStepWithSeveralBlocksOnlyIfItIsComplete() throws IOException {
        Example example = new Example();
        example.write(1, ACME, put("s", "first", "1"));
        Edit[] edits = new Edit[2000];
        for (int i = 0; i < edits.length; i++) edits[i] = put("s", "key " + i, "\"" + "x".repeat(200) + "\"");
        example.write(2, edits);
        byte[] file = example.file.toByteArray();
        assertTrue(file.length > 400_000);
        assertSameCopy(example.steps.get(1), read(file));
        assertSameCopy(example.steps.get(0), read(Arrays.copyOf(file, file.length - 1)));
    }

    /** The bytes were created by another program, because the Node.js library must read the same format. */
    @Test
    void readsAndWritesTheDocumentedFormat() throws IOException {
        String file = "4357434f5059310a000000000000000000000048988b9336000000000000000003000001a29ebde1a800000263310001"
            + "37000461636d6503000173010001730002c3bc0000000000000002000001a29ebdde08000000097b226e223a312e307d";
        Edit.Identity identity = new Edit.Identity("c1", "7", "acme");
        Row row = new Row("{\"n\":1.0}", 2, 1_797_959_573_000L);
        Copy copy = Copy.NONE.apply(List.of(identity, new Edit.Put("s", "ü", row)), 3);
        Blocks.Saved saved = new Blocks.Saved(copy, 1_797_959_573_928L);
        assertSameCopy(saved, read(HexFormat.of().parseHex(file)));
        ByteArrayOutputStream written = new ByteArrayOutputStream();
        Blocks.writeHeader(written, new byte[8]);
        Blocks.write(written, Copy.NONE, saved);
        assertEquals(file, HexFormat.of().formatHex(written.toByteArray()));
    }
}
