package io.changewell.spring;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.beans.factory.config.BeanDefinition;
import org.springframework.cloud.context.environment.EnvironmentChangeEvent;
import org.springframework.cloud.context.scope.refresh.RefreshScope;
import org.springframework.context.ConfigurableApplicationContext;

/** Brings new states into a running application. Calls must not overlap. */
final class Refresher {
    private static final Log LOG = LogFactory.getLog(Refresher.class);

    private final ConfigurableApplicationContext context;
    private final State first;
    private State current;
    /** Null until the first change, so that the search does not delay the start. */
    private List<Binding> bindings;
    /** The properties that a bean reads only at the start. */
    private final Set<String> fixedAtStart = new HashSet<>();
    private boolean needsRestart;

    Refresher(ConfigurableApplicationContext context, State first) {
        this.context = context;
        this.first = first;
        current = first;
    }

    /** Returns false if a bean gets its new value only at a restart. After an exception, the earlier state remains. */
    boolean apply(State next) {
        if (next.differences(current).isEmpty()) return !needsRestart;
        // The thread of the replica may not see the classes of the application.
        Thread.currentThread().setContextClassLoader(context.getClassLoader());
        Set<String> unused = next.differences(first);
        Set<String> fixed = check(next);
        if (canRefresh()) {
            unused.retainAll(fixed);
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
    private Set<String> check(State state) {
        if (bindings == null) bindings = findBindings();
        Set<String> fixed = new HashSet<>(fixedAtStart);
        try (Trial trial = new Trial(context, state)) {
            for (Binding binding : bindings) fixed.addAll(trial.run(binding));
        }
        return fixed;
    }

    private List<Binding> findBindings() {
        List<Binding> found = new ArrayList<>();
        try (Trial trial = new Trial(context, first)) {
            for (Binding binding : Binding.allOf(context.getBeanFactory())) {
                try {
                    fixedAtStart.addAll(trial.run(binding));
                    found.add(binding);
                } catch (RuntimeException error) {
                    // The application runs with this state, so the bean is unused or cannot be copied.
                    LOG.debug("Skipping a bean in the checks of new values", error);
                }
            }
        }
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
        context.publishEvent(new EnvironmentChangeEvent(context, changed));
        context.getBean(RefreshScope.class).refreshAll();
        // Otherwise, a bean would fail at its next use, after the confirmation.
        for (String name : context.getBeanDefinitionNames()) {
            BeanDefinition definition = context.getBeanFactory().getBeanDefinition(name);
            if ("refresh".equals(definition.getScope()) && !definition.isLazyInit()) context.getBean(name);
        }
    }
}
