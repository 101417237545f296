package io.changewell.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import org.junit.jupiter.api.Test;

class FeedLineTest {
    private static final String PUT = "{\"revision\":7,\"timestamp\":\"2026-12-22T17:12:53.928Z\",\"type\":\"put\","
        + "\"tenant\":\"acme\",\"collection\":\"settings\",\"key\":\"k\",\"data\":";

    @Test
    void rejectsAPutWithInvalidData() {
        assertEquals("[1]", ((Edit.Put) FeedLine.parse(PUT + "[1]}").edit).row().text);
        for (String end : new String[] {"[1}", "{\"a\":1}", "[1]"}) {
            assertThrows(IllegalArgumentException.class, () -> FeedLine.parse(PUT + end));
        }
    }
}
