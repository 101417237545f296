package io.changewell.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.ConnectException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.channels.UnresolvedAddressException;
import java.util.List;
import org.junit.jupiter.api.Test;

/** The errors of a real node with TLS are in test/package.test.ts. */
class ConnectionErrorsTest {
    private static void assertReason(String expected, boolean mayBeApplied, ChangewellException problem) {
        assertEquals("UNREACHABLE", problem.code());
        assertTrue(problem.getMessage().contains(expected), problem.getMessage());
        assertEquals(mayBeApplied, problem.isUncertain());
    }

    private static ChangewellException problemOf(String url) {
        Http http = new Http(new Nodes(List.of(url)), () -> null, new Tls(null, null, null));
        Node node = http.nodes.current();
        return assertThrows(ChangewellException.class, () -> http.send(node, http.request(node, "/")));
    }

    /** Starts a server that answers each connection with a text, and then closes it. */
    private static ServerSocket serve(String answer) throws IOException {
        ServerSocket server = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
        Mailbox.daemon(() -> {
            while (!server.isClosed()) {
                try (Socket socket = server.accept()) {
                    socket.getInputStream().read(new byte[1000]);
                    socket.getOutputStream().write(answer.getBytes());
                } catch (IOException closed) {
                    // The test has ended, or the client has closed the connection.
                }
            }
        }, "server").start();
        return server;
    }

    @Test
    void reportsARefusedConnection() {
        assertReason("failed: connection refused", false, problemOf("http://127.0.0.1:1"));
    }

    @Test
    void reportsAnUnknownHostName() {
        Throwable error = new ConnectException().initCause(new UnresolvedAddressException());
        assertReason("a:1 failed: unknown host name", false, Http.explain(Node.parse("http://a:1"), error));
    }

    @Test
    void namesTheRightSchemeIfTheNodeDoesNotUseTls() throws IOException {
        try (ServerSocket node = serve("HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n")) {
            assertReason("Use http:// instead", false, problemOf("https://127.0.0.1:" + node.getLocalPort()));
        }
    }

    @Test
    void suggestsTheOtherSchemeIfTheNodeClosesTheConnection() throws IOException {
        try (ServerSocket node = serve("")) {
            assertReason("use https:// instead", true, problemOf("http://127.0.0.1:" + node.getLocalPort()));
        }
    }
}
