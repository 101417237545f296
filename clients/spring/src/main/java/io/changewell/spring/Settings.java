package io.changewell.spring;

import static org.springframework.util.StringUtils.hasText;

import io.changewell.client.Replica;
import io.changewell.client.ReplicaBuilder;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.springframework.boot.context.properties.bind.DefaultValue;

/** The properties with the prefix {@code changewell}. Those without a default can be null. */
record Settings(
        @DefaultValue("true") boolean enabled, String file, @DefaultValue("http://localhost:9000") List<String> url,
        String token, String tokenFile, String user, String ca, String cert, String key,
        String callCa, String callCert, String callKey, String rings, String instance, String cache,
        @DefaultValue("3s") Duration waitForCurrent, @DefaultValue List<String> allowExpressions,
        @DefaultValue List<String> allowOverrides,
        boolean readiness, @DefaultValue("2m") Duration readyTimeout, boolean job, boolean countRequests) {

    ReplicaBuilder builder(String application, String tenant, HealthProbe probe) {
        // The names of the command count only if Spring's own names do not set the same group.
        Map<String, String> variables = Map.of("CHANGEWELL_USER", orEmpty(user), "CHANGEWELL_CALL_CA", orEmpty(callCa),
            "CHANGEWELL_CALL_CERT", orEmpty(callCert), "CHANGEWELL_CALL_KEY", orEmpty(callKey));
        ReplicaBuilder builder =
            Replica.builder(tenant, variables).urls(url.toArray(String[]::new)).waitForCurrent(waitForCurrent);
        if (hasText(token)) builder.token(() -> token);
        if (hasText(tokenFile)) builder.tokenFile(Path.of(tokenFile));
        if (hasText(ca)) builder.ca(Path.of(ca));
        if (hasText(cert) != hasText(key)) {
            throw new IllegalArgumentException("Set both changewell.cert and changewell.key.");
        }
        if (hasText(cert)) builder.certificate(Path.of(cert), Path.of(key));
        if (hasText(rings)) builder.rings(rings);
        if (readyTimeout.isNegative() || readyTimeout.isZero()) {
            throw new IllegalArgumentException("Set changewell.ready-timeout to a positive time, such as 2m.");
        }
        // A job does its work before Spring calls it ready.
        if (job) builder.job();
        else if (readiness) builder.readiness(probe).readyTimeout(readyTimeout);
        return hasText(instance) ? builder.consumer(application, instance) : builder.consumer(application);
    }

    private static String orEmpty(String text) {
        return hasText(text) ? text : "";
    }

    /** Returns the settings that decide which values the application gets. */
    List<Object> origin() {
        return enabled && !hasText(file) ? List.of(url, orEmpty(rings)) : List.of(enabled ? file : "");
    }

    Path cacheFolder() {
        return hasText(cache) ? Path.of(cache) : Path.of(System.getProperty("user.home"), ".cache", "changewell");
    }
}
