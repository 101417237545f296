package routes;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.servlet.mvc.method.annotation.SseEmitter;

/** Has a route for each kind of request that the library counts. */
@SpringBootApplication
@RestController
class Routes {
    @GetMapping({"/", "/ping"})
    String succeed() {
        return "ok";
    }

    @GetMapping("/throw")
    String fail() {
        throw new IllegalStateException("no database");
    }

    @GetMapping("/slow")
    CompletableFuture<String> delay() {
        return new CompletableFuture<String>().completeOnTimeout("ok", 1100, TimeUnit.MILLISECONDS);
    }

    @GetMapping("/events")
    SseEmitter stream() throws Exception {
        SseEmitter events = new SseEmitter();
        events.send("first");
        delay().thenRun(events::complete);
        return events;
    }

    public static void main(String[] args) {
        var context = SpringApplication.run(Routes.class, args);
        System.out.println("Listening on " + context.getEnvironment().getProperty("local.server.port") + ".");
    }
}
