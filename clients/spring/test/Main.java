package example;

import com.nimbusds.jose.JWEObjectJSON;
import com.nimbusds.jose.crypto.MultiDecrypter;
import com.nimbusds.jose.jwk.JWK;
import com.sun.net.httpserver.HttpServer;
import io.changewell.client.Decrypter;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Supplier;
import org.slf4j.LoggerFactory;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.ConfigurationPropertiesBinding;
import org.springframework.boot.context.properties.EnableConfigurationProperties;
import org.springframework.cloud.context.config.annotation.RefreshScope;
import org.springframework.cloud.context.environment.EnvironmentChangeEvent;
import org.springframework.cloud.context.refresh.ContextRefresher;
import org.springframework.context.annotation.Bean;
import org.springframework.context.event.EventListener;
import org.springframework.core.convert.converter.Converter;
import org.springframework.core.env.ConfigurableEnvironment;

/** Serves the values of the beans of the guide, and of further kinds of beans, on a loopback port. */
@SpringBootApplication
@EnableConfigurationProperties(Main.Pool.class)
public class Main {
    /** Each value of the timeout that the environment has had after a change. */
    private static final List<String> timeouts = new CopyOnWriteArrayList<>();

    @Autowired
    private ConfigurableEnvironment environment;

    @ConfigurationProperties("pool")
    record Pool(int maxSize) {}

    record Region(String code) {}

    /** Like a class of a library, it has no annotations. */
    static class Mail {
        private Region region;

        public Region getRegion() { return region; }
        public void setRegion(Region region) { this.region = region; }
    }

    @Bean
    @ConfigurationProperties("mail")
    Mail mail() {
        return new Mail();
    }

    @Bean
    @ConfigurationPropertiesBinding
    static Converter<String, Region> regions() {
        return code -> new Region(code.substring(0, 2));
    }

    @Bean
    @RefreshScope
    Supplier<String> greeting(@Value("${greeting:hello}") String text) {
        if (text.isEmpty()) throw new IllegalArgumentException("The greeting is empty.");
        return () -> text;
    }

    @Bean
    @ConditionalOnProperty("night-mode")
    Object nightMode() {
        return new Object();
    }

    @EventListener
    void record(EnvironmentChangeEvent event) {
        timeouts.add(environment.getProperty("checkout.timeout"));
    }

    public static void main(String[] args) throws IOException {
        var application = new SpringApplication(Main.class);
        Decrypter decrypter = jwe -> {
            JWEObjectJSON object = JWEObjectJSON.parse(jwe);
            object.decrypt(new MultiDecrypter(JWK.parse(Files.readString(Path.of("shop.key")))));
            return object.getPayload().toBytes();
        };
        application.addBootstrapRegistryInitializer(registry -> registry.register(Decrypter.class, unused -> decrypter));
        var context = application.run(args);
        var server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
        server.createContext("/", exchange -> {
            Object result = switch (exchange.getRequestURI().getPath()) {
                case "/refresh" -> context.getBean(ContextRefresher.class).refresh();
                case "/debug" -> LoggerFactory.getLogger(Main.class).isDebugEnabled();
                case "/timeouts" -> timeouts;
                default -> List.of(context.getBean(Checkout.class).timeout(), context.getBean(Shop.class).getWorkers(),
                    context.getBean(Shop.class).getCurrencies(), context.getBean(Pool.class).maxSize(),
                    context.getBean("greeting", Supplier.class).get());
            };
            exchange.sendResponseHeaders(200, 0);
            exchange.getResponseBody().write(result.toString().getBytes(StandardCharsets.UTF_8));
            exchange.close();
        });
        server.start();
        System.out.println("Listening on " + server.getAddress().getPort() + ".");
    }
}
