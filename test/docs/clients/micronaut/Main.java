package example;

import io.changewell.client.Replica;
import io.changewell.client.ReplicaMap;
import io.micrometer.core.instrument.MeterRegistry;
import io.micronaut.context.ApplicationContext;
import io.micronaut.management.health.indicator.HealthIndicator;
import reactor.core.publisher.Mono;

/** Prints what the beans of the documentation return. */
public class Main {
    public static void main(String[] args) {
        Replica replica;
        try (var context = ApplicationContext.run()) {
            replica = context.getBean(Replica.class);
            System.out.println("setting: " + context.getBean(ReplicaMap.class).get("checkout"));
            for (HealthIndicator indicator : context.getBeansOfType(HealthIndicator.class)) {
                var health = Mono.from(indicator.getResult()).block();
                if (health.getName().equals("changewell")) System.out.println("health: " + health.getStatus() + " " + health.getDetails());
            }
            System.out.println("age: " + context.getBean(MeterRegistry.class).get("settings.age").timeGauge().value());
        }
        System.out.println("at the end: " + replica.status().state());
    }
}
