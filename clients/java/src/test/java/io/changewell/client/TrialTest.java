package io.changewell.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;

import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

/** Contains only cases that a real node cannot produce reliably. The others are in clients/contract. */
class TrialTest {
    private final ConsumerState consumer =
        new ConsumerState(Replica.at("http://localhost:9000").consumer("café & bar", "web=1+ü").confirmManually());
    private final LiveCopy live = new LiveCopy("acme", consumer, view -> {
        if (view.collection("s").containsValue("0")) throw new IllegalArgumentException("zero");
    }, null);

    private static String put(String key, int value) {
        return "{\"revision\":5,\"timestamp\":\"2026-12-22T17:12:53.928Z\",\"type\":\"put\",\"tenant\":\"acme\","
            + "\"collection\":\"s\",\"key\":\"" + key + "\",\"data\":" + value + "}";
    }

    private static Copy committed(long revision, int value) {
        return new Copy(new Edit.Identity("c", "1", "acme"), 0, null)
            .apply(List.of(FeedLine.parse(put("a", value)).edit), revision);
    }

    private String report() {
        return consumer.report(live.view().revision(), null, live.trialRejection, ConsumerState.Ending.NONE).json()
            .replaceFirst(".*?\"revision\"", "{\"revision\"").replace("\"", "");
    }

    @Test
    void encodesTheNamesOfTheAnnouncement() {
        assertEquals("id=" + consumer.id + "&name=caf%C3%A9+%26+bar&instance=web%3D1%2B%C3%BC",
            consumer.announcement());
    }

    @Test
    void needsANewConfirmationForATrialAtAConfirmedRevision() {
        live.offer(committed(9, 1), Trial.NONE, true);
        consumer.confirm(9);
        live.offer(live.view().copy, new Trial("t", List.of(put("b", 2))), false);
        assertEquals("{revision:8}", report());
        consumer.confirm(9);
        assertEquals("{revision:9,trial:t}", report());
    }

    @Test
    void validatesATrialAgainIfTheCommittedDataWasRejectedToo() {
        Trial trial = new Trial("t", List.of(put("b", 2)));
        live.offer(committed(4, 1), Trial.NONE, true);
        assertEquals("zero", live.offer(committed(6, 0), trial, false).reason());
        assertNull(live.offer(committed(7, 3), trial, false));
        assertEquals(Map.of("a", "3", "b", "2"), live.view().collection("s"));
    }

    @Test
    void reportsANewerFailureInsteadOfARejectedTrial() {
        Trial trial = new Trial("t", List.of(put("b", 0)));
        live.offer(committed(6, 1), trial, true);
        consumer.confirm(6);
        assertEquals("{revision:6,rejected:{revision:6,trial:t,reason:zero}}", report());
        live.offer(committed(7, 2), trial, false);
        consumer.reject(7, "two");
        assertEquals("{revision:6,rejected:{revision:7,reason:two}}", report());
    }

    @Test
    void forgetsTheOldestTrialsAndThoseAfterARestore() {
        TrialHistory history = new TrialHistory();
        for (int at = 1; at <= TrialHistory.CHANGES_MAX + 1; at++) history.add(at * 10, "t" + at);
        assertNull(history.idAt(19));
        assertEquals("t2", history.idAt(29));
        history.add(35, null);
        assertEquals("t3", history.idAt(34));
        assertNull(history.idAt(50));
    }
}
