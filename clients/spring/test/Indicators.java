package health;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.boot.health.contributor.Health;
import org.springframework.boot.health.contributor.HealthIndicator;
import org.springframework.context.annotation.Bean;
import org.springframework.core.env.Environment;

/** Has two health indicators, whose states are the properties with their names. */
@SpringBootApplication
class Indicators {
    @Bean
    HealthIndicator db(Environment environment) {
        return () -> healthOf(environment.getProperty("db", "up"));
    }

    @Bean
    HealthIndicator mail(Environment environment) {
        return () -> healthOf(environment.getProperty("mail", "up"));
    }

    private static Health healthOf(String state) {
        if (state.equals("throw")) throw new IllegalArgumentException("secret");
        return Health.status(state.toUpperCase()).withDetail("password", "secret").build();
    }

    public static void main(String[] args) throws InterruptedException {
        SpringApplication.run(Indicators.class, args);
        Thread.currentThread().join();
    }
}
