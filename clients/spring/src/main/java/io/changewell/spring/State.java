package io.changewell.spring;

import io.changewell.client.Effective;
import io.changewell.client.Json;
import io.changewell.client.View;
import java.nio.charset.StandardCharsets;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import java.util.stream.Stream;
import org.springframework.core.env.MapPropertySource;

/**
 * The imported collection at one revision.
 *
 * @param digest identifies the values, and reveals nothing about sealed ones
 * @param hiding see {@link Merge#hiding}
 */
record State(long revision, String digest, MapPropertySource source, Map<String, String> hiding) {
    static State empty(Location location) {
        return new State(0, "empty", new MapPropertySource(location.toString(), Map.of()), Map.of());
    }

    /** Throws if the collection does not exist, if a sealed value cannot be opened, or if a key is not allowed. */
    static State of(View view, Location location) {
        String collection = location.collection;
        if (!view.collections().contains(collection)) {
            throw new IllegalStateException("The collection \"" + collection + "\" does not exist.");
        }
        Map<String, String> texts = view.collection(collection);
        Merge merge = new Merge();
        // The nearest tenant wins. The sort is stable, so within a tenant, the key `shop.port` wins over `shop`.
        Stream<Merge.Key> keys = texts.keySet().stream().map(key -> keyOf(key, view.effective(collection, key)));
        for (Merge.Key key : keys.sorted(Comparator.comparingLong(Merge.Key::depth)).toList()) {
            Map<String, Object> parts = new LinkedHashMap<>();
            flatten(key.name(), Json.read(view.unseal(collection, key.name())), parts);
            check(key.name(), parts, location);
            merge.add(key, parts);
        }
        String digest = UUID.nameUUIDFromBytes(texts.toString().getBytes(StandardCharsets.UTF_8)).toString();
        MapPropertySource source = new MapPropertySource(location.toString(), merge.properties()) {
            /** Binding takes any of the listed spellings, so the list has only those of the winner. */
            @Override
            public String[] getPropertyNames() {
                return Stream.of(super.getPropertyNames())
                    .filter(name -> !merge.exactOnly.contains(name)).toArray(String[]::new);
            }
        };
        return new State(view.revision(), digest, source, merge.hiding);
    }

    private static Merge.Key keyOf(String name, Effective value) {
        long depth = value.from() == null ? 0 : value.from().chars().filter(c -> c == '/').count();
        return new Merge.Key(name, depth, value.entry().revision());
    }

    private static void check(String key, Map<String, Object> parts, Location location) {
        if (parts.keySet().stream().anyMatch(Names::controlsImport)) {
            throw new IllegalStateException("The key \"" + key + "\" would change the import or the profiles. "
                + "Delete it, and set the property in the application.");
        }
        if (parts.values().stream().anyMatch(State::hasExpression) && !location.allowsExpressions(key)) {
            throw new IllegalStateException("Spring would evaluate ${...} or #{...} in the key \"" + key + "\". "
                + "Change the value, or add the key to changewell.allow-expressions.");
        }
    }

    /** An expression can run code, or copy an opened secret into a property that the application displays. */
    private static boolean hasExpression(Object text) {
        return text.toString().contains("${") || text.toString().contains("#{");
    }

    /** Uses the names that Spring Boot gives to the parts of a YAML file. */
    private static void flatten(String name, Object value, Map<String, Object> properties) {
        if (value instanceof Map<?, ?> members) {
            members.forEach((member, part) -> {
                String separator = member.toString().startsWith("[") ? "" : ".";
                flatten(name + separator + member, part, properties);
            });
        } else if (value instanceof List<?> items) {
            if (items.isEmpty()) properties.put(name, "");
            for (int at = 0; at < items.size(); at++) flatten(name + "[" + at + "]", items.get(at), properties);
        } else {
            // As a number, 2.5 would bind to an integer without an error.
            properties.put(name, Objects.toString(value, ""));
        }
    }

    /** Returns the names of the properties that differ. */
    Set<String> differences(State other) {
        Set<String> names = new TreeSet<>(source.getSource().keySet());
        names.addAll(other.source.getSource().keySet());
        names.removeIf(name -> Objects.equals(source.getProperty(name), other.source.getProperty(name)));
        return names;
    }
}
