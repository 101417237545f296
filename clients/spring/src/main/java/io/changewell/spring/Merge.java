package io.changewell.spring;

import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import org.springframework.boot.context.properties.source.ConfigurationPropertyName;

/**
 * Combines keys that set the same properties, such as {@code shop} and {@code shop.hosts}. As between the sources of
 * Spring, all spellings of a name are one property, and a list replaces another list as a whole. Only a name with
 * other words keeps its value for placeholders, such as {@code KEY_URL} beside {@code KEYURL}.
 */
final class Merge {
    /** @param depth the level of the tenant that has the key */
    record Key(String name, long depth, long revision) {}

    /** The values of a property or of a list, and the last key that has set one. */
    private record Group(Key key, Map<String, Object> values) {}

    private final Map<ConfigurationPropertyName, Group> groups = new LinkedHashMap<>();
    /** The keys that hide a newer value of their own tenant, by the name of the property. */
    final Map<String, String> hiding = new HashMap<>();
    /** The properties that have lost to a name with other words. Only their exact names find them. */
    final Set<String> exactOnly = new HashSet<>();

    /** The key wins over the earlier ones, which must not belong to a nearer tenant. */
    void add(Key key, Map<String, Object> properties) {
        Names.byRoot(properties).forEach((root, values) -> {
            Group old = groups.put(root, new Group(key, values));
            exactOnly.removeAll(values.keySet());
            if (old == null) return;
            Set<String> spellings = values.keySet().stream().map(Names::rootOf).collect(Collectors.toSet());
            boolean isSameTenant = old.key.depth == key.depth;
            // Keys such as `hosts[0]` and `hosts[1]` form one list, and `codes[404]` belongs to a map.
            boolean isPart = isSameTenant && Names.isItem(key.name)
                || values.keySet().stream().noneMatch(Names::startsValue);
            Map<ConfigurationPropertyName, Object> winners = values.entrySet().stream()
                .collect(Collectors.toMap(each -> Names.of(each.getKey()), Map.Entry::getValue, (one, other) -> one));
            old.values.forEach((name, value) -> {
                ConfigurationPropertyName loser = Names.of(name);
                if (!isPart && isSeparate(Names.rootOf(name), spellings)) {
                    values.put(name, value);
                    exactOnly.add(name);
                    // A canonical name is meant for binding, which does not get the value of the loser.
                    if (spellings.stream().noneMatch(Names::isCanonical)) return;
                } else if (loser.equals(root) && winners.containsKey(loser) && !spellings.contains(name)) {
                    // `@Value("${pool.maxSize}")` finds only this spelling.
                    values.put(name, winners.get(loser));
                }
                boolean isBelowKey = Names.isItem(key.name) && Names.of(key.name).isAncestorOf(loser);
                if (isPart && !winners.containsKey(loser) && !loser.equals(root) && !isBelowKey) {
                    values.put(name, value);
                } else if (isSameTenant && old.key.revision > key.revision && !value.equals(winners.get(loser))) {
                    hiding.put(Names.rootOf(name), key.name);
                }
            });
        });
    }

    private static boolean isSeparate(String name, Set<String> winners) {
        return !Names.isCanonical(name) && winners.stream().noneMatch(winner -> Names.haveSameWords(name, winner));
    }

    Map<String, Object> properties() {
        Map<String, Object> all = new LinkedHashMap<>();
        for (Group group : groups.values()) all.putAll(group.values);
        return all;
    }
}
