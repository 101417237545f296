package io.changewell.spring;

import static io.changewell.spring.Reflection.call;

import java.util.Map;
import java.util.stream.Collectors;
import org.springframework.context.ApplicationContext;
import org.springframework.util.ClassUtils;

/** The health endpoint of an application. It needs no web server. */
record Actuator(Object endpoint, Object groups) {
    private static final String GROUP = "readiness";
    /** The packages of the endpoint in Spring Boot 4 and 3. */
    private static final String[] PACKAGES =
        {"org.springframework.boot.health.actuate.endpoint.", "org.springframework.boot.actuate.health."};

    /** Returns null if the application has no health endpoint. */
    static Actuator of(ApplicationContext context) {
        Object endpoint = findBean(context, "HealthEndpoint");
        return endpoint == null ? null : new Actuator(endpoint, findBean(context, "HealthEndpointGroups"));
    }

    private static Object findBean(ApplicationContext context, String name) {
        ClassLoader loader = context.getClassLoader();
        for (String prefix : PACKAGES) {
            if (!ClassUtils.isPresent(prefix + name, loader)) continue;
            return context.getBeanProvider(ClassUtils.resolveClassName(prefix + name, loader)).getIfAvailable();
        }
        return null;
    }

    /** Returns null if the readiness group, or else the whole endpoint, would respond with a success. */
    String findProblem() {
        Object group = call(groups, "get", GROUP);
        Object path = group == null ? new String[0] : new String[] {GROUP};
        Object health = call(endpoint, "healthForPath", path);
        Object mapper = call(group == null ? call(groups, "getPrimary") : group, "getHttpCodeStatusMapper");
        // A group without members has no health.
        if (health == null || !isFailing(health, mapper)) return null;
        String components = componentsOf(health).entrySet().stream()
            .filter(each -> isFailing(each.getValue(), mapper))
            .map(each -> each.getKey() + " is " + call(each.getValue(), "getStatus"))
            .collect(Collectors.joining(", "));
        return components.isEmpty() ? "The health is " + call(health, "getStatus") : components;
    }

    private static boolean isFailing(Object health, Object mapper) {
        return (int) call(mapper, "getStatusCode", call(health, "getStatus")) >= 400;
    }

    private static Map<?, ?> componentsOf(Object health) {
        return call(health, "getComponents") instanceof Map<?, ?> components ? components : Map.of();
    }
}
