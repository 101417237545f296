package io.changewell.spring;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.springframework.boot.context.properties.bind.Bindable;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.boot.logging.LogLevel;
import org.springframework.boot.logging.LoggerGroup;
import org.springframework.boot.logging.LoggerGroups;
import org.springframework.boot.logging.LoggingSystem;
import org.springframework.context.ApplicationContext;
import org.springframework.core.env.Environment;

/** Sets levels as a start does. Spring Cloud keeps a deleted level, and ignores groups such as {@code sql}. */
final class LogLevels {
    private LogLevels() {}

    /** Returns the levels by logger or group. */
    static Map<String, LogLevel> of(Environment environment) {
        return Binder.get(environment).bind("logging.level", Bindable.mapOf(String.class, LogLevel.class))
            .orElse(Map.of());
    }

    static void update(ApplicationContext context, Map<String, LogLevel> before) {
        Map<String, LogLevel> after = of(context.getEnvironment());
        if (after.equals(before)) return;
        LoggerGroups groups = context.getBean(LoggerGroups.class);
        Map<String, LogLevel> levels = new LinkedHashMap<>();
        before.forEach((name, level) -> loggersOf(groups, name).forEach(logger -> levels.put(logger, null)));
        after.forEach((name, level) -> loggersOf(groups, name).forEach(logger -> levels.put(logger, level)));
        LoggingSystem logging = context.getBean(LoggingSystem.class);
        levels.forEach((logger, level) -> {
            if (!logger.equalsIgnoreCase(LoggingSystem.ROOT_LOGGER_NAME)) logging.setLogLevel(logger, level);
            else logging.setLogLevel(null, level == null ? LogLevel.INFO : level);
        });
    }

    private static List<String> loggersOf(LoggerGroups groups, String name) {
        LoggerGroup group = groups.get(name);
        return group != null && group.hasMembers() ? group.getMembers() : List.of(name);
    }
}
