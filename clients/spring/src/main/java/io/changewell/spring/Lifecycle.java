package io.changewell.spring;

import io.changewell.client.Decrypter;
import org.apache.commons.logging.Log;
import org.springframework.boot.ExitCodeEvent;
import org.springframework.boot.availability.AvailabilityChangeEvent;
import org.springframework.boot.availability.LivenessState;
import org.springframework.boot.context.event.ApplicationEnvironmentPreparedEvent;
import org.springframework.boot.context.event.ApplicationFailedEvent;
import org.springframework.boot.context.event.ApplicationPreparedEvent;
import org.springframework.boot.context.event.ApplicationStartingEvent;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.context.ApplicationEvent;
import org.springframework.context.ApplicationListener;
import org.springframework.context.ConfigurableApplicationContext;

/**
 * Tells the subscription of one application whether the start has succeeded, and when the application ends. A
 * {@code SpringApplicationRunListener} could not work with both Spring Boot 3 and 4.
 */
final class Lifecycle implements ApplicationListener<ApplicationEvent> {
    private Object application;
    private ConfigurableApplicationContext context;
    /** Null without an import. */
    private Subscription subscription;
    /** True after Spring has processed the imports of the start. */
    volatile boolean hasImported;
    private boolean hasStarted;

    /** Returns the properties to start with. */
    ObservedSource subscribe(Location location, Decrypter decrypter, Log earlyLog) {
        if (subscription != null) {
            throw new IllegalStateException("An application can import only one collection. Remove " + location
                + " from spring.config.import, and share common values from a parent tenant.");
        }
        Subscription opening = new Subscription(location, decrypter);
        ObservedSource first = opening.open(earlyLog);
        subscription = opening;
        return first;
    }

    @Override
    public void onApplicationEvent(ApplicationEvent event) {
        if (event instanceof ApplicationStartingEvent) starting(event);
        // A context also gets the events of its children.
        if (event.getSource() != application && event.getSource() != context) return;
        if (event instanceof ApplicationEnvironmentPreparedEvent) hasImported = true;
        if (subscription == null) return;
        if (event instanceof ApplicationEnvironmentPreparedEvent prepared) {
            subscription.location.checkSettings(Binder.get(prepared.getEnvironment()));
        } else if (event instanceof ApplicationPreparedEvent prepared) context = prepared.getApplicationContext();
        else if (event instanceof ApplicationFailedEvent failed) subscription.failed(failed.getException());
        else if (event instanceof ExitCodeEvent exit && hasStarted) subscription.exits(exit.getExitCode());
        // This event follows when all listeners have accepted the start.
        else if (event instanceof AvailabilityChangeEvent<?> change && change.getState() == LivenessState.CORRECT) {
            if (hasStarted) return;
            hasStarted = true;
            subscription.started(context);
        }
    }

    /** An application can run again. */
    private void starting(ApplicationEvent event) {
        application = event.getSource();
        subscription = null;
        hasImported = false;
        hasStarted = false;
        Bootstrap.of(event).register(Lifecycle.class, this);
    }
}
