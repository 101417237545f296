import com.sun.net.httpserver.HttpServer;
import io.changewell.client.Replica;
import io.changewell.client.ReplicaMap;
import io.changewell.client.Versioned;
import io.changewell.client.View;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.time.Duration;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.TreeSet;

/** Serves the records from a replica. Arguments: the folder for the copy, and the URLs of the nodes. */
public class JavaService {
    private static Replica replica;

    public static void main(String[] args) throws Exception {
        String[] urls = Arrays.copyOfRange(args, 1, args.length);
        replica = Replica.at(urls).tenant("demo").folder(Path.of(args[0])).open(Duration.ofSeconds(60));
        HttpServer server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.createContext("/", exchange -> {
            byte[] body = respond(exchange.getRequestURI().getPath().substring(1)).getBytes(StandardCharsets.UTF_8);
            exchange.sendResponseHeaders(200, body.length);
            exchange.getResponseBody().write(body);
            exchange.close();
        });
        server.start();
        System.out.println("port " + server.getAddress().getPort());
    }

    private static String respond(String path) {
        if (path.equals("status")) return replica.status().state().name().toLowerCase() + " " + replica.status().revision();
        if (path.equals("digest")) return digest();
        String[] names = path.split("/", 2);
        return replica.collection(names[0]).get(names[1]);
    }

    /** Returns a hash of all keys, revisions and JSON texts. */
    private static String digest() {
        try {
            MessageDigest hash = MessageDigest.getInstance("SHA-256");
            View view = replica.view();
            for (String name : new TreeSet<>(view.collections())) {
                ReplicaMap<String> collection = replica.collection(name).at(view);
                for (String key : collection.keySet()) {
                    Versioned<String> entry = collection.entry(key);
                    String line = name + "/" + key + " " + entry.revision() + " " + entry.text() + "\n";
                    hash.update(line.getBytes(StandardCharsets.UTF_8));
                }
            }
            return HexFormat.of().formatHex(hash.digest());
        } catch (java.security.NoSuchAlgorithmException impossible) {
            throw new AssertionError(impossible);
        }
    }
}
