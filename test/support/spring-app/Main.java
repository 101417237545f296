package example;

import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.atomic.AtomicInteger;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.cloud.context.scope.refresh.RefreshScopeRefreshedEvent;
import org.springframework.context.event.EventListener;

/** Serves the values of the beans in the documentation as JSON, on the loopback port in the first argument. */
@SpringBootApplication
public class Main {
    private static final AtomicInteger refreshes = new AtomicInteger();

    @EventListener
    void count(RefreshScopeRefreshedEvent event) {
        refreshes.incrementAndGet();
    }

    public static void main(String[] args) throws IOException {
        var context = SpringApplication.run(Main.class, args);
        var server = HttpServer.create(new InetSocketAddress("127.0.0.1", Integer.parseInt(args[0])), 0);
        server.createContext("/", exchange -> {
            byte[] body = "{\"refreshes\":%d,\"timeout\":%d,\"currency\":\"%s\"}"
                .formatted(refreshes.get(), context.getBean(Checkout.class).timeout(), context.getBean(Shop.class).getCurrency())
                .getBytes(StandardCharsets.UTF_8);
            exchange.sendResponseHeaders(200, body.length);
            exchange.getResponseBody().write(body);
            exchange.close();
        });
        server.start();
    }
}
