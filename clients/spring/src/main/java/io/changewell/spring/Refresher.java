package io.changewell.spring;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.beans.factory.config.BeanDefinition;
import org.springframework.boot.context.properties.source.ConfigurationPropertyName;
import org.springframework.boot.logging.LogLevel;
import org.springframework.boot.logging.LoggingSystem;
import org.springframework.cloud.context.environment.EnvironmentChangeEvent;
import org.springframework.cloud.context.scope.refresh.RefreshScope;
import org.springframework.context.ConfigurableApplicationContext;

/** Brings new states into a running application. Calls must not overlap. */
final class Refresher {
    private static final Log LOG = LogFactory.getLog(Refresher.class);
    private static final String LEVEL_PREFIX = "logging.level.";

    private final ConfigurableApplicationContext context;
    private final State first;
    private State current;
    /** Null until the first change, so that the search does not delay the start. */
    private List<Binding> bindings;
    /** The properties that the application has read at its start. The first change removes those that refresh. */
    private final Set<ConfigurationPropertyName> fixedAtStart;
    private boolean needsRestart;

    Refresher(ConfigurableApplicationContext context, State first, Set<ConfigurationPropertyName> readAtStart) {
        this.context = context;
        this.first = first;
        current = first;
        fixedAtStart = new HashSet<>(readAtStart);
    }

    /** Returns false if a bean gets its new value only at a restart. After an exception, the earlier state remains. */
    boolean apply(State next) {
        if (next.differences(current).isEmpty()) return !needsRestart;
        // The thread of the replica may not see the classes of the application.
        Thread.currentThread().setContextClassLoader(context.getClassLoader());
        Set<String> unused = next.differences(first);
        Set<ConfigurationPropertyName> fixed = check(next);
        if (canRefresh()) {
            unused.removeIf(name -> !fixed.contains(Names.of(name)) && !Names.configuresFramework(name));
            refreshOrRestore(next);
        }
        current = next;
        needsRestart = !unused.isEmpty();
        if (needsRestart) LOG.warn("Restart the application to use the new values of " + unused);
        else LOG.info("Applied revision " + next.revision() + " of " + next.source().getName());
        return !needsRestart;
    }

    /** Returns false with {@code spring.cloud.refresh.enabled=false}. */
    private boolean canRefresh() {
        return context.getBeanNamesForType(RefreshScope.class).length > 0;
    }

    /** Throws if the state does not bind. Returns the properties that a bean reads only at the start. */
    private Set<ConfigurationPropertyName> check(State state) {
        if (bindings == null) bindings = findBindings();
        Set<ConfigurationPropertyName> fixed = new HashSet<>(fixedAtStart);
        try (DryRun dryRun = new DryRun(context, state)) {
            for (Binding binding : bindings) {
                Set<ConfigurationPropertyName> read = dryRun.run(binding);
                if (binding.isFixed()) fixed.addAll(read);
            }
        }
        return fixed;
    }

    private List<Binding> findBindings() {
        List<Binding> found = new ArrayList<>();
        Set<ConfigurationPropertyName> fixed = new HashSet<>();
        try (DryRun dryRun = new DryRun(context, first)) {
            for (Binding binding : Binding.allOf(context.getBeanFactory())) {
                try {
                    if (binding.isFixed()) fixed.addAll(dryRun.run(binding));
                    else fixedAtStart.removeAll(dryRun.run(binding));
                    found.add(binding);
                } catch (RuntimeException error) {
                    // The application runs with this state, so the bean is unused or cannot be copied.
                    LOG.debug("Skipping a bean in the checks of new values", error);
                }
            }
        }
        fixedAtStart.addAll(fixed);
        return found;
    }

    private void refreshOrRestore(State next) {
        Set<String> changed = next.differences(current);
        try {
            refresh(next, changed);
        } catch (RuntimeException error) {
            refresh(current, changed);
            throw error;
        }
    }

    private void refresh(State state, Set<String> changed) {
        context.getEnvironment().getPropertySources().replace(state.source().getName(), state.source());
        changed.forEach(this::resetDeletedLevel);
        context.publishEvent(new EnvironmentChangeEvent(context, changed));
        context.getBean(RefreshScope.class).refreshAll();
        // Otherwise, a bean would fail at its next use, after the confirmation.
        for (String name : context.getBeanDefinitionNames()) {
            BeanDefinition definition = context.getBeanFactory().getBeanDefinition(name);
            if ("refresh".equals(definition.getScope()) && !definition.isLazyInit()) context.getBean(name);
        }
    }

    /** Spring Cloud only sets levels, so an undo would leave a logger at {@code debug}. */
    private void resetDeletedLevel(String property) {
        if (!property.startsWith(LEVEL_PREFIX) || context.getEnvironment().containsProperty(property)) return;
        String logger = property.substring(LEVEL_PREFIX.length());
        LoggingSystem logging = context.getBean(LoggingSystem.class);
        if (logger.equalsIgnoreCase(LoggingSystem.ROOT_LOGGER_NAME)) logging.setLogLevel(null, LogLevel.INFO);
        else logging.setLogLevel(logger, null);
    }
}
