package io.changewell.spring;

import java.util.HashSet;
import java.util.Set;
import java.util.regex.Pattern;
import org.springframework.boot.context.properties.source.ConfigurationPropertyName;

/** Records which properties an application reads during its start. */
final class StartReads {
    /** These classes never read a property again, even if a bean that refreshes has the same property. */
    private static final Pattern READS_ONCE = Pattern.compile(
        "org\\.springframework\\..*\\.(ConditionEvaluator|ScheduledAnnotationBeanPostProcessor)");
    /** Spring Cloud searches all values for {@code {cipher}}, which does not make them used. */
    private static final String SEARCH = "org.springframework.cloud.bootstrap.encrypt.";

    private final Set<ConfigurationPropertyName> all = new HashSet<>();
    private final Set<ConfigurationPropertyName> once = new HashSet<>();
    private volatile boolean hasEnded;

    void add(String property) {
        // Most reads are those of Spring, whose properties always need a restart.
        if (hasEnded || Names.configuresFramework(property)) return;
        String reader = StackWalker.getInstance().walk(frames -> frames.map(StackWalker.StackFrame::getClassName)
            .filter(name -> name.startsWith(SEARCH) || READS_ONCE.matcher(name).matches()).findFirst().orElse(""));
        if (reader.startsWith(SEARCH)) return;
        synchronized (this) {
            (reader.isEmpty() ? all : once).add(Names.of(property));
        }
    }

    void end() {
        hasEnded = true;
    }

    /** Returns the properties that need a restart, given those that a refresh reads again. */
    synchronized Set<ConfigurationPropertyName> fixed(Set<ConfigurationPropertyName> refreshed) {
        Set<ConfigurationPropertyName> fixed = new HashSet<>(all);
        fixed.removeAll(refreshed);
        fixed.addAll(once);
        return fixed;
    }
}
