package io.changewell.client;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Without a successful request, the pauses in these tests would take an hour. */
@Timeout(30)
class BackoffTest {
    private static final long HOUR_MS = 3_600_000;
    private static final ChangewellException PROBLEM = ChangewellException.connectionClosed();

    private final Nodes nodes = new Nodes(List.of("http://a"));
    /** The next random numbers. Without an element, the next one is 0. */
    private final Queue<Long> random = new ArrayDeque<>();
    private final List<Long> limits = new ArrayList<>();
    private long nowSeconds;
    private final Backoff backoff = new Backoff(new Http(nodes, () -> null, null), limit -> {
        limits.add(limit);
        return random.isEmpty() ? 0 : random.remove();
    }, () -> nowSeconds * 1_000_000_000);

    private void succeed() throws InterruptedException {
        Retries.run(nodes, () -> false, node -> {});
    }

    @Test
    void aSuccessfulRequestEndsThePause() throws InterruptedException {
        backoff.pause(PROBLEM);
        // The request succeeds during the next attempt, which then fails.
        succeed();
        random.add(HOUR_MS);
        backoff.pause(PROBLEM);
        Thread writer = Mailbox.daemon(() -> {
            try {
                succeed();
            } catch (InterruptedException error) {
                throw new IllegalStateException(error);
            }
        }, "writer");
        random.add(HOUR_MS);
        writer.start();
        backoff.pause(PROBLEM);
    }

    @Test
    void pausesGrowWithTheOutage() throws InterruptedException {
        for (long seconds : List.of(0L, 10L, 60L, 3600L)) {
            nowSeconds = seconds;
            backoff.pause(PROBLEM);
        }
        backoff.reset();
        backoff.pause(PROBLEM);
        assertEquals(List.of(1000L, 2500L, 15_000L, 30_000L, 1000L), limits);
    }

    @Test
    void constantWritesDoNotCauseConstantAttempts() throws InterruptedException {
        backoff.pause(PROBLEM);
        for (int i = 0; i < 3; i++) {
            succeed();
            random.add(HOUR_MS);
            backoff.pause(PROBLEM);
        }
        // The first pause, and then the limits of each pause before and after the success.
        assertEquals(List.of(1000L, 1000L, 1000L, 1000L, 2000L, 1000L, 4000L), limits);
    }
}
