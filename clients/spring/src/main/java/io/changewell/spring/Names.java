package io.changewell.spring;

import java.util.LinkedHashMap;
import java.util.Map;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.springframework.boot.context.properties.source.ConfigurationPropertyName;

/** Compares the names of properties as Spring Boot does: {@code pool.maxSize} equals {@code pool.max-size}. */
final class Names {
    private static final Pattern INDEX = Pattern.compile("\\[\\d+].*", Pattern.DOTALL);
    private static final Pattern LETTER_OUTSIDE_ASCII = Pattern.compile("[\\p{L}&&\\P{ASCII}]");
    private static final Pattern WORD_BREAK = Pattern.compile("_|(?<=[a-z\\d])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])");

    private Names() {}

    static ConfigurationPropertyName of(String property) {
        // Spring would drop these letters, and so make different names equal.
        String ascii = LETTER_OUTSIDE_ASCII.matcher(property).replaceAll(found -> "u" + found.group().codePointAt(0));
        return ConfigurationPropertyName.adapt(ascii, '.');
    }

    /** Returns true if a placeholder with this name finds all spellings. Spring looks up any other name exactly. */
    static boolean isCanonical(String property) {
        return ConfigurationPropertyName.isValid(property);
    }

    /** Returns true for {@code maxSize} and {@code MAX_SIZE}, but not for {@code KEY_URL} and {@code KEYURL}. */
    static boolean haveSameWords(String one, String other) {
        return WORD_BREAK.matcher(one).replaceAll("-").equalsIgnoreCase(WORD_BREAK.matcher(other).replaceAll("-"));
    }

    /** Returns the name of the outermost list that contains a property, or else the property itself. */
    static String rootOf(String property) {
        return INDEX.matcher(property).replaceFirst("");
    }

    static boolean isItem(String property) {
        return INDEX.matcher(property).find();
    }

    /** Returns true for a single value, and for the first item of a list. */
    static boolean startsValue(String property) {
        return !isItem(property) || property.startsWith("[0]", rootOf(property).length());
    }

    static Map<ConfigurationPropertyName, Map<String, Object>> byRoot(Map<String, Object> properties) {
        Map<ConfigurationPropertyName, Map<String, Object>> groups = new LinkedHashMap<>();
        properties.forEach((name, value) ->
            groups.computeIfAbsent(of(rootOf(name)), root -> new LinkedHashMap<>()).put(name, value));
        return groups;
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
        ConfigurationPropertyName name = ConfigurationPropertyName.adapt(property, '.');
        return Stream.of(prefixes).anyMatch(prefix -> ConfigurationPropertyName.of(prefix).isAncestorOf(name));
    }
}
