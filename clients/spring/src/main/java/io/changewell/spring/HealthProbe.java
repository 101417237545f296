package io.changewell.spring;

import java.util.concurrent.Callable;
import org.springframework.boot.availability.ApplicationAvailabilityBean;
import org.springframework.boot.availability.ReadinessState;
import org.springframework.context.ConfigurableApplicationContext;

/** Passes while an application accepts traffic and is healthy. Its errors have only names, as a {@link Refusal} has. */
final class HealthProbe implements Callable<Boolean> {
    /** An application without auto-configuration has no such bean. */
    private final ApplicationAvailabilityBean availability = new ApplicationAvailabilityBean();
    /** Null before the start. */
    private volatile ConfigurableApplicationContext context;

    /** Must be called before the application becomes ready. */
    void watch(ConfigurableApplicationContext started) {
        context = started;
        started.addApplicationListener(availability);
    }

    @Override
    public Boolean call() {
        String problem = findProblem();
        if (problem != null) throw new IllegalStateException(problem);
        return true;
    }

    private String findProblem() {
        ReadinessState state = availability.getState(ReadinessState.class);
        if (state == null) return "The application is starting";
        if (state != ReadinessState.ACCEPTING_TRAFFIC) return "The application refuses traffic";
        // The thread of the probe may not see the classes of the application.
        Thread.currentThread().setContextClassLoader(context.getClassLoader());
        try {
            Actuator actuator = Actuator.of(context);
            return actuator == null ? null : actuator.findProblem();
        } catch (RuntimeException | Error error) {
            return "The health check fails with " + error.getClass().getSimpleName();
        }
    }
}
