package example;

import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.slf4j.LoggerFactory;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.cloud.context.config.annotation.RefreshScope;
import org.springframework.cloud.context.refresh.ContextRefresher;
import org.springframework.context.annotation.Bean;
import org.springframework.stereotype.Component;

/** Serves the value that each kind of property really has, on a loopback port. */
@SpringBootApplication
public class Kinds {
    public static class Pool {
        private int maxSize = 1;

        public int getMaxSize() { return maxSize; }
        public void setMaxSize(int value) { maxSize = value; }
    }

    @Component
    @ConfigurationProperties("db")
    public static class Database {
        private final Pool pool = new Pool();
        private final Map<String, String> routes = new TreeMap<>();
        private boolean cached;
        private String password = "none";
        @Value("${region:eu}")
        private String region;

        public Pool getPool() { return pool; }
        public Map<String, String> getRoutes() { return routes; }
        public boolean isCached() { return cached; }
        public void setCached(boolean value) { cached = value; }
        public void setPassword(String value) { password = value; }
    }

    @Component
    @ConfigurationProperties("frozen")
    public static class Frozen extends Pool {}

    @Component
    @RefreshScope
    public static class Mirrors {
        @Value("${mirrors:none}")
        private List<String> names;

        public List<String> names() { return names; }
    }

    @Bean
    @ConditionalOnProperty("db.cached")
    Object cache() {
        return new Object();
    }

    public static void main(String[] args) throws IOException {
        var context = SpringApplication.run(Kinds.class, args);
        Database database = context.getBean(Database.class);
        var server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
        server.createContext("/", exchange -> {
            Object result = switch (exchange.getRequestURI().getPath().substring(1)) {
                case "refresh" -> context.getBean(ContextRefresher.class).refresh();
                case "timeout" -> context.getBean(Checkout.class).timeout();
                case "workers" -> context.getBean(Shop.class).getWorkers();
                case "currencies" -> context.getBean(Shop.class).getCurrencies();
                case "pool" -> database.pool.maxSize;
                case "routes" -> database.routes;
                case "password" -> database.password;
                case "region" -> database.region;
                case "cache" -> context.containsBean("cache");
                case "frozen" -> context.getBean(Frozen.class).getMaxSize();
                case "mirrors" -> context.getBean(Mirrors.class).names();
                case "sql" -> LoggerFactory.getLogger("org.hibernate.SQL").isDebugEnabled();
                default -> context.getEnvironment().getProperty(exchange.getRequestURI().getPath().substring(1), "");
            };
            exchange.sendResponseHeaders(200, 0);
            exchange.getResponseBody().write(result.toString().getBytes(StandardCharsets.UTF_8));
            exchange.close();
        });
        server.start();
        System.out.println("Listening on " + server.getAddress().getPort() + ".");
    }
}
