package runner;

import java.nio.file.Files;
import java.nio.file.Path;
import org.springframework.boot.CommandLineRunner;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.boot.availability.AvailabilityChangeEvent;
import org.springframework.boot.availability.ReadinessState;
import org.springframework.cloud.context.environment.EnvironmentChangeEvent;
import org.springframework.context.ApplicationContext;
import org.springframework.context.event.EventListener;

/** Does what the property {@code work} says. */
@SpringBootApplication
class Runner implements CommandLineRunner {
    private final ApplicationContext context;

    Runner(ApplicationContext context) {
        this.context = context;
    }

    private static String workOf(ApplicationContext context) {
        return context.getEnvironment().getProperty("work");
    }

    @Override
    public void run(String... args) throws InterruptedException {
        if (workOf(context).equals("throw")) throw new IllegalArgumentException("secret");
        while (workOf(context).equals("serve") && !Files.exists(Path.of("warm"))) Thread.sleep(50);
    }

    @EventListener(EnvironmentChangeEvent.class)
    void changed() {
        boolean refuses = workOf(context).equals("refuse");
        ReadinessState state = refuses ? ReadinessState.REFUSING_TRAFFIC : ReadinessState.ACCEPTING_TRAFFIC;
        AvailabilityChangeEvent.publish(context, state);
    }

    public static void main(String[] args) throws InterruptedException {
        var context = SpringApplication.run(Runner.class, args);
        if (workOf(context).equals("serve")) Thread.currentThread().join();
        if (workOf(context).equals("quit")) System.exit(1);
        if (workOf(context).equals("exit")) System.exit(SpringApplication.exit(context, () -> 3));
    }
}
