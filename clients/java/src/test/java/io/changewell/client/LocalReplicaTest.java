package io.changewell.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import org.junit.jupiter.api.Test;

class LocalReplicaTest {
    private final LocalReplica local = LocalReplica.of(Map.of("web", Map.of("workers", "4")));

    @Test
    void refusesAllCallsThatNeedANode() {
        Client client = local.replica().client();
        for (CompletableFuture<?> call : List.of(local.replica().delete("web", "workers"),
                local.replica().patch("web", "workers", "{}"), client.transaction("{}"), client.get("a", "b", "c"),
                client.lease(Duration.ofSeconds(5)), client.lock("acme", "jobs", "nightly"))) {
            Throwable error = assertThrows(CompletionException.class, call::join);
            assertEquals("LOCAL_REPLICA", ChangewellException.of(error).code());
        }
    }

    @Test
    void letsAListenerChangeAValue() {
        local.replica().onChange(step -> {
            if (step.changes().get(0).key().equals("workers")) local.set("web", "threads", "16");
        });
        local.set("web", "workers", "8");
        assertEquals(Map.of("workers", "8", "threads", "16"), local.replica().collection("web"));
    }

    @Test
    void failsIfAListenerFails() {
        local.replica().onChange(step -> assertEquals("8", step.changes().get(0).text()));
        assertEquals("REJECTED", assertThrows(ChangewellException.class, () -> local.set("web", "workers", "9")).code());
        local.set("web", "workers", "8");
        assertThrows(IllegalArgumentException.class, () -> local.set("web", "", "8"));
    }

    @Test
    void namesAValueThatIsNotJson() {
        Throwable error = assertThrows(IllegalArgumentException.class, () -> local.set("web", "mode", "fast"));
        String message = error.getMessage();
        assertTrue(message.startsWith("Cannot use the value of web/mode."), message);
    }
}
