package io.changewell.spring;

import java.util.stream.Stream;
import org.springframework.boot.context.properties.source.ConfigurationPropertyName;

/** Compares the names of properties as Spring Boot does: {@code pool.maxSize} equals {@code pool.max-size}. */
final class Names {
    private Names() {}

    static ConfigurationPropertyName of(String property) {
        return ConfigurationPropertyName.adapt(property, '.');
    }

    /** Spring reads these properties before the import. In a stored state, they could prevent each later start. */
    static boolean controlsImport(String property) {
        return isBelow(property, "changewell", "spring.config", "spring.profiles");
    }

    /** Spring Boot binds these properties again, but keeps the servers and pools that it has built from them. */
    static boolean configuresFramework(String property) {
        return isBelow(property, "server", "spring", "management", "logging") && !isBelow(property, "logging.level");
    }

    private static boolean isBelow(String property, String... prefixes) {
        return Stream.of(prefixes).anyMatch(prefix -> of(prefix).isAncestorOf(of(property)));
    }
}
