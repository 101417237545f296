package io.changewell.spring;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.springframework.boot.context.properties.source.ConfigurationProperty;
import org.springframework.boot.context.properties.source.ConfigurationPropertyName;
import org.springframework.boot.context.properties.source.ConfigurationPropertySource;
import org.springframework.boot.context.properties.source.ConfigurationPropertyState;
import org.springframework.boot.context.properties.source.IterableConfigurationPropertySource;
import org.springframework.core.env.ConfigurableEnvironment;
import org.springframework.core.env.PropertySource;

/** The sources that have a higher precedence than the import, such as arguments and the files of profiles. */
final class Overrides {
    private final ConfigurableEnvironment environment;
    private final State state;
    private final List<ConfigurationPropertySource> sources;

    Overrides(ConfigurableEnvironment environment, State state) {
        this.environment = environment;
        this.state = state;
        sources = environment.getPropertySources().stream()
            .takeWhile(source -> !source.getName().equals(state.source().getName()))
            .map(ConfigurationPropertySource::from).filter(source -> source != null).toList();
    }

    /** Returns true if a source decides the value of a property, or of the list that contains it. */
    static boolean decides(ConfigurationPropertySource source, String property) {
        ConfigurationPropertyName root = Names.of(Names.rootOf(property));
        ConfigurationPropertyName firstItem = Names.of(Names.rootOf(property) + "[0]");
        return source.getUnderlyingSource() instanceof PropertySource<?> exact && exact.containsProperty(property)
            || source.getConfigurationProperty(Names.of(property)) != null
            || source.getConfigurationProperty(root) != null || source.getConfigurationProperty(firstItem) != null
            || source.containsDescendantOf(firstItem) == ConfigurationPropertyState.PRESENT;
    }

    boolean has(String property) {
        return sourceOf(property) != null;
    }

    /** Returns the properties and lists of the state that have other values here, with a description of the source. */
    Map<String, String> hidden() {
        Map<String, String> hidden = new HashMap<>();
        Names.byRoot(state.source().getSource()).forEach((root, values) -> values.forEach((property, value) -> {
            ConfigurationPropertySource source = sourceOf(property);
            if (source == null) return;
            ConfigurationProperty other = source.getConfigurationProperty(Names.of(property));
            boolean isEqual = other != null && resolve(other.getValue()).equals(resolve(value));
            boolean isLonger = Names.isItem(property) && Names.startsValue(property)
                && source instanceof IterableConfigurationPropertySource names
                && names.stream().filter(root::isAncestorOf).count() > values.size();
            if (!isEqual || isLonger) hidden.put(Names.rootOf(property), describe(source));
        }));
        return hidden;
    }

    private ConfigurationPropertySource sourceOf(String property) {
        return sources.stream().filter(source -> decides(source, property)).findFirst().orElse(null);
    }

    private String resolve(Object value) {
        return environment.resolvePlaceholders(value.toString());
    }

    private static String describe(ConfigurationPropertySource source) {
        String name = ((PropertySource<?>) source.getUnderlyingSource()).getName();
        return switch (name) {
            case "commandLineArgs" -> "an argument";
            case "systemEnvironment" -> "an environment variable";
            case "systemProperties" -> "a system property";
            default -> name.replaceFirst("^Config resource '[^\\[]*\\[(.*)]' via .*", "$1");
        };
    }
}
