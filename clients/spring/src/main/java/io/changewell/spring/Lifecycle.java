package io.changewell.spring;

import io.changewell.client.Decrypter;
import java.time.Duration;
import org.apache.commons.logging.Log;
import org.springframework.boot.SpringApplicationRunListener;
import org.springframework.boot.bootstrap.ConfigurableBootstrapContext;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.event.ContextClosedEvent;
import org.springframework.core.env.ConfigurableEnvironment;

/** Tells the subscription of one application whether the start has succeeded, and when the application ends. */
final class Lifecycle implements SpringApplicationRunListener {
    /** Null without an import. */
    private Subscription subscription;
    /** True after Spring has processed the imports of the start. */
    volatile boolean hasImported;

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
    public void starting(ConfigurableBootstrapContext bootstrap) {
        bootstrap.register(Lifecycle.class, context -> this);
    }

    @Override
    public void environmentPrepared(ConfigurableBootstrapContext bootstrap, ConfigurableEnvironment environment) {
        hasImported = true;
        if (subscription != null) subscription.location.checkSettings(Binder.get(environment));
    }

    @Override
    public void started(ConfigurableApplicationContext context, Duration timeTaken) {
        if (subscription == null) return;
        context.addApplicationListener(event -> {
            // A context also gets the events of its children.
            if (event instanceof ContextClosedEvent && event.getSource() == context) subscription.close();
        });
        subscription.started(context);
    }

    @Override
    public void failed(ConfigurableApplicationContext context, Throwable error) {
        if (subscription != null) subscription.failed(error);
    }
}
