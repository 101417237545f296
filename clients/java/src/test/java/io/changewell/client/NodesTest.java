package io.changewell.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;

class NodesTest {
    private static List<String> sequence(Nodes nodes, int length) {
        List<String> urls = new ArrayList<>();
        while (urls.size() < length) {
            urls.add(nodes.current().toString());
            nodes.skip(nodes.current());
        }
        return urls;
    }

    @Test
    void triesTheConfiguredUrlBeforeEachReportedAddress() {
        Nodes nodes = new Nodes(List.of("https://ann:secret@proxy/cw/"));
        nodes.setCluster("1");
        nodes.learn(nodes.current(), "1", List.of("a:1", "", "b:1"));
        String proxy = "https://proxy/cw";
        List<String> tried = sequence(nodes, 6);
        assertEquals(List.of(proxy, proxy, tried.get(2), proxy, tried.get(4), proxy), tried);
        assertEquals(Set.of("https://a:1", "https://b:1"), Set.of(tried.get(2), tried.get(4)));
    }

    @Test
    void ignoresTheAddressesOfAnotherClusterThanThatOfTheCopy() {
        Nodes nodes = new Nodes(List.of("http://proxy"));
        nodes.setCluster("1");
        nodes.learn(nodes.current(), "2", List.of("a:1"));
        assertEquals(List.of("http://proxy", "http://proxy", "http://proxy"), sequence(nodes, 3));
    }

    @Test
    void ignoresTheLoopbackAddressesOfARemoteNode() {
        Nodes nodes = new Nodes(List.of("http://proxy"));
        nodes.setCluster("1");
        nodes.learn(nodes.current(), "1", List.of("127.0.0.2:1", "localhost:1", "[::1]:1", "0.0.0.0:1", "a:1"));
        assertEquals(Set.of("http://proxy", "http://a:1"), Set.copyOf(sequence(nodes, 20)));
    }

    @Test
    void skipsANodeOnlyOnceIfSeveralRequestsFail() {
        Nodes nodes = new Nodes(List.of("http://a", "http://b", "http://c"));
        Node first = nodes.current();
        nodes.skip(first);
        Node second = nodes.current();
        nodes.skip(first);
        assertEquals(second, nodes.current());
    }

    @Test
    void rejectsInvalidUrls() {
        for (String url : List.of("", "localhost:9000", "127.0.0.1:9000", "ftp://a", "http://", "http://a b")) {
            Throwable error = assertThrows(IllegalArgumentException.class, () -> new Nodes(List.of(url)), url);
            assertEquals("Invalid URL: " + url + ". Example: https://cw-1.example:9000", error.getMessage());
        }
        assertThrows(IllegalArgumentException.class, () -> new Nodes(List.of()));
    }
}
