package io.changewell.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;

import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class VariablesTest {
    @Test
    void ignoresAllVariablesOfAGroupThatTheCodeSets() {
        Variables wrong = new Variables(Map.of("CHANGEWELL_URL", "ftp://a", "CHANGEWELL_TOKEN", "a",
            "CHANGEWELL_TOKEN_FILE", "missing", "CHANGEWELL_CALL_CA", "missing", "CHANGEWELL_CALL_KEY", "missing"));
        Path own = Path.of("own");
        Client.Builder client = wrong.complete(Client.at("http://b").user("ann", "b").ca(own).certificate(own, own));
        assertEquals(List.of(List.of("http://b"), own, own), List.of(client.urls, client.ca, client.certificate));
        assertNull(client.token);
    }

    @Test
    void usesTheDefaultUrlIfTheVariableIsEmpty() {
        Client.Builder client = new Variables(Map.of("CHANGEWELL_URL", "")).complete(new Client.Builder(null));
        assertEquals(List.of("http://localhost:9000"), client.urls);
    }
}
