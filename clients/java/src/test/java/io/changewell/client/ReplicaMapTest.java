package io.changewell.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.NoSuchElementException;
import java.util.TreeMap;
import java.util.logging.Handler;
import java.util.logging.LogRecord;
import java.util.logging.Logger;
import java.util.logging.StreamHandler;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class ReplicaMapTest {
    private final LiveCopy live = new LiveCopy("acme", null, null, null);
    private ReplicaMap<Object> map;
    private long revision;

    @BeforeEach
    void open() {
        map = map(Json::read);
        put("eu/b", "{\"owner\":\"ann\"}");
        put("eu/a", "{\"owner\":\"bob\"}");
        put("us/a", "{\"owner\":\"ann\"}");
        put("z", "[");
    }

    private <V> ReplicaMap<V> map(Decoder<V> decoder) {
        return new ReplicaMap<>(
            live::view, view -> view.copy.rows("s"), live.newest.cachedValues("s", decoder), decoder, live::add, null, null);
    }

    private void put(String key, String text) {
        apply(new Edit.Put("s", key, new Row(text, ++revision, 0)));
    }

    private void apply(Edit edit) {
        live.publish(live.view().copy.apply(List.of(edit), revision), false);
    }

    private static String owner(Object value) {
        return (String) ((Map<?, ?>) value).get("owner");
    }

    @Test
    void behavesLikeTreeMap() {
        ReplicaMap<String> texts = map(json -> json);
        TreeMap<String, String> expected = new TreeMap<>(texts);
        assertEquals(expected, texts);
        assertEquals(expected.hashCode(), texts.hashCode());
        assertEquals(expected.toString(), texts.toString());
        assertEquals(expected.entrySet(), texts.entrySet());
        List<String> bounds = List.of("", "eu/a", "eu/a ", "eu/b", "us", "z", "zz");
        for (String from : bounds) {
            assertEquals(expected.headMap(from), texts.headMap(from));
            assertEquals(expected.tailMap(from), texts.tailMap(from));
            for (String to : bounds.subList(bounds.indexOf(from), bounds.size())) {
                assertEquals(expected.subMap(from, to), texts.subMap(from, to));
                assertEquals(expected.subMap(from, to).size(), texts.subMap(from, to).size());
                for (String key : bounds) {
                    assertEquals(expected.subMap(from, to).get(key), texts.subMap(from, to).get(key));
                }
            }
        }
        assertEquals("eu/a", texts.firstKey());
        assertEquals("z", texts.lastKey());
        assertThrows(NoSuchElementException.class, () -> texts.headMap("a").firstKey());
        assertThrows(NoSuchElementException.class, () -> texts.headMap("a").lastKey());
        assertThrows(IllegalArgumentException.class, () -> texts.subMap("b", "a"));
    }

    @Test
    void findsKeysByPrefix() {
        assertEquals(List.of("eu/a", "eu/b"), List.copyOf(map.prefix("eu/").keySet()));
        assertEquals(4, map.prefix("").size());
    }

    @Test
    void decodesEachValueOnce() {
        assertSame(map.get("eu/a"), map.get("eu/a"));
        assertSame(map.get("eu/a"), map.prefix("eu/").entry("eu/a").value());
    }

    @Test
    void throwsTheErrorOfTheDecoderOnlyForTheInvalidValue() {
        assertThrows(IllegalArgumentException.class, () -> map.get("z"));
        assertEquals("ann", owner(map.get("us/a")));
        ReplicaMap<Object> checked = map(json -> {
            throw new java.io.IOException("invalid");
        });
        Throwable error = assertThrows(IllegalArgumentException.class, () -> checked.get("z"));
        assertEquals("invalid", error.getCause().getMessage());
    }

    @Test
    void keepsAnIndexUpToDate() {
        Index<String, Object> byOwner = map.index(ReplicaMapTest::owner);
        ReplicaMap<Object> ofAnn = byOwner.get("ann");
        assertEquals(List.of("eu/b", "us/a"), List.copyOf(ofAnn.keySet()));
        View before = live.view();
        put("eu/b", "{\"owner\":\"bob\"}");
        put("us/b", "{\"owner\":\"ann\"}");
        put("z", "{\"owner\":\"ann\"}");
        assertEquals(List.of("us/a", "us/b", "z"), List.copyOf(ofAnn.keySet()));
        assertEquals(List.of("eu/a", "eu/b"), List.copyOf(byOwner.get("bob").keySet()));
        apply(new Edit.Reset("s", false));
        assertEquals(Map.of(), ofAnn);
        assertEquals(List.of("eu/b", "us/a"), List.copyOf(ofAnn.at(before).keySet()));
        assertThrows(UnsupportedOperationException.class, () -> ofAnn.index(ReplicaMapTest::owner));
    }

    @Test
    void logsOneWarningIfAnIndexFunctionFails() {
        List<LogRecord> warnings = new ArrayList<>();
        Handler handler = new StreamHandler() {
            @Override
            public void publish(LogRecord warning) {
                warnings.add(warning);
            }
        };
        Logger logger = Logger.getLogger("io.changewell.client");
        logger.addHandler(handler);
        logger.setUseParentHandlers(false);
        try {
            Index<String, Object> index = map.index(value -> (String) value);
            put("text", "\"a\"");
            assertEquals(List.of("text"), List.copyOf(index.get("a").keySet()));
            assertEquals(1, warnings.size());
        } finally {
            logger.removeHandler(handler);
            logger.setUseParentHandlers(true);
        }
    }

    @Test
    void keepsTheDataOfAView() {
        View view = live.view();
        apply(new Edit.Put("s", "eu/a", null));
        assertNull(map.get("eu/a"));
        assertEquals("bob", owner(map.at(view).get("eu/a")));
        assertEquals(4, view.revision());
    }
}
