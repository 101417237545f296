package io.changewell.spring;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.beans.factory.config.BeanDefinition;
import org.springframework.boot.context.properties.source.ConfigurationPropertyName;
import org.springframework.boot.logging.LogLevel;
import org.springframework.cloud.context.environment.EnvironmentChangeEvent;
import org.springframework.cloud.context.scope.refresh.RefreshScope;
import org.springframework.context.ConfigurableApplicationContext;

/** Brings new states into a running application, and finds the values that it does not use. Calls must not overlap. */
final class Refresher {
    private static final Log LOG = LogFactory.getLog(Refresher.class);

    private final ConfigurableApplicationContext context;
    private final Location location;
    private final State first;
    private State current;
    private final List<Binding> bindings = new ArrayList<>();
    /** The properties that the application has read at its start, and does not read again. */
    private final Set<ConfigurationPropertyName> fixedAtStart;
    private Reads reads = new Reads();
    /** Deleted properties whose values a bean still has. */
    private final Set<String> kept = new HashSet<>();
    private volatile Outcome outcome = Outcome.NONE;

    /** What the bindings do with the properties of one state. */
    private static final class Reads {
        final Set<ConfigurationPropertyName> fixed = new HashSet<>();
        final Set<ConfigurationPropertyName> refreshed = new HashSet<>();
        final Set<String> missed = new HashSet<>();

        void add(DryRun dryRun, Binding binding) {
            (binding.isFixed() ? fixed : refreshed).addAll(dryRun.run(binding));
            missed.addAll(dryRun.missed());
        }
    }

    Refresher(ConfigurableApplicationContext context, Location location, State first, StartReads readAtStart) {
        this.context = context;
        this.location = location;
        this.first = first;
        current = first;
        try (DryRun dryRun = new DryRun(context, first)) {
            for (Binding binding : Binding.allOf(context.getBeanFactory())) {
                try {
                    reads.add(dryRun, binding);
                    bindings.add(binding);
                } catch (RuntimeException error) {
                    // The application runs with this state, so the bean is unused or cannot be copied.
                    LOG.debug("Skipping a bean in the checks of new values", error);
                }
            }
        }
        fixedAtStart = readAtStart.fixed(reads.refreshed);
        fixedAtStart.addAll(reads.fixed);
        updateOutcome(Set.of());
    }

    /** Returns the result for the last accepted state. Any thread can call this method. */
    Outcome outcome() {
        return outcome;
    }

    /** After an exception, the earlier state remains. */
    void apply(State next) {
        Set<String> changed = next.differences(current);
        if (!changed.isEmpty()) {
            // The thread of the replica may not see the classes of the application.
            Thread.currentThread().setContextClassLoader(context.getClassLoader());
            Reads nextReads = check(next);
            if (canRefresh()) refreshOrRestore(next, changed);
            reads = nextReads;
            LOG.info("Applied revision " + next.revision() + " of " + location);
        }
        current = next;
        updateOutcome(changed);
    }

    private void updateOutcome(Set<String> changed) {
        Outcome next = outcome.next(current.revision(), findProblems(), changed);
        if (!next.problems().isEmpty() && !next.problems().equals(outcome.problems())) LOG.warn(next.describe());
        outcome = next;
    }

    private Map<String, String> findProblems() {
        Overrides overrides = new Overrides(context.getEnvironment(), current);
        Set<String> old = current.differences(first);
        if (canRefresh()) old.removeIf(name -> !isFixed(name));
        old.addAll(kept);
        old.removeIf(overrides::has);
        Map<String, String> problems = new HashMap<>();
        for (String name : old) problems.put(Names.rootOf(name), Outcome.NEEDS_RESTART);
        for (String name : reads.missed) {
            problems.put(name, "a bean expects one value instead of a list, or another spelling of the name");
        }
        current.hiding().forEach((name, key) -> problems.put(name, "hidden by the key " + key + "; delete one"));
        overrides.hidden().forEach((name, source) -> {
            if (location.allowsOverride(name)) return;
            problems.put(name, "hidden by " + source + "; remove it there, or add it to changewell.allow-overrides");
        });
        return problems;
    }

    private boolean isFixed(String property) {
        ConfigurationPropertyName name = Names.of(property);
        return fixedAtStart.contains(name) || reads.fixed.contains(name) || Names.configuresFramework(property);
    }

    /** Returns false with {@code spring.cloud.refresh.enabled=false}. */
    private boolean canRefresh() {
        return context.getBeanNamesForType(RefreshScope.class).length > 0;
    }

    /** Throws if the state does not bind. */
    private Reads check(State state) {
        Reads found = new Reads();
        try (DryRun dryRun = new DryRun(context, state)) {
            for (Binding binding : bindings) found.add(dryRun, binding);
        }
        return found;
    }

    private void refreshOrRestore(State next, Set<String> changed) {
        try {
            refresh(next, changed);
        } catch (RuntimeException error) {
            refresh(current, changed);
            throw error;
        }
    }

    private void refresh(State state, Set<String> changed) {
        Map<String, LogLevel> levels = LogLevels.of(context.getEnvironment());
        context.getEnvironment().getPropertySources().replace(state.source().getName(), state.source());
        try {
            repair(state, changed);
            context.publishEvent(new EnvironmentChangeEvent(context, changed));
        } finally {
            LogLevels.update(context, levels);
        }
        context.getBean(RefreshScope.class).refreshAll();
        // Otherwise, a bean would fail at its next use, after the confirmation.
        for (String name : context.getBeanDefinitionNames()) {
            BeanDefinition definition = context.getBeanFactory().getBeanDefinition(name);
            if ("refresh".equals(definition.getScope()) && !definition.isLazyInit()) context.getBean(name);
        }
    }

    private void repair(State state, Set<String> changed) {
        kept.removeAll(changed);
        List<String> deleted = changed.stream().filter(name -> !state.source().containsProperty(name)).toList();
        Rebinding rebinding = new Rebinding(context, state, deleted);
        for (Binding binding : bindings) if (binding.repair() != null) kept.addAll(binding.repair().run(rebinding));
    }
}
