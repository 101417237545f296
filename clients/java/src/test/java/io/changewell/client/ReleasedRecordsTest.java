package io.changewell.client;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.Arrays;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;

/** A record pattern names all components, so a released record cannot get another one. */
class ReleasedRecordsTest {
    private static String components(Class<? extends Record> type) {
        return Arrays.stream(type.getRecordComponents())
            .map(each -> each.getGenericType().getTypeName().replaceAll("[a-z]+\\.", "") + " " + each.getName())
            .collect(Collectors.joining(", "));
    }

    @Test
    void keepTheirComponents() {
        assertEquals("String collection, String key, String text, String previousText", components(Change.class));
        assertEquals("Status$State state, long revision, Instant confirmedAt, ChangewellException problem, "
            + "String storageProblem", components(Status.class));
        assertEquals("long revision, List<Change> changes", components(Step.class));
        assertEquals("V value, String text, long revision, Instant timestamp", components(Versioned.class));
        assertEquals("Long ifRevision, String idempotencyKey, String message, Duration timeout",
            components(WriteOptions.class));
    }
}
