package io.changewell.spring;

import static org.springframework.util.StringUtils.hasText;

import io.changewell.client.Replica;
import io.changewell.client.ReplicaBuilder;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.springframework.boot.context.properties.bind.DefaultValue;

/** The properties with the prefix {@code changewell}. Those without a default can be null. */
record Settings(
        @DefaultValue("http://localhost:9000") List<String> url, String token, String tokenFile,
        String ca, String cert, String key, String rings, String instance, String cache,
        @DefaultValue("3s") Duration waitForCurrent, @DefaultValue List<String> allowExpressions) {

    ReplicaBuilder builder(String application) {
        ReplicaBuilder builder = Replica.at(url.toArray(String[]::new)).waitForCurrent(waitForCurrent);
        if (hasText(token)) builder.token(() -> token);
        if (hasText(tokenFile)) builder.tokenFile(Path.of(tokenFile));
        if (hasText(ca)) builder.ca(Path.of(ca));
        if (hasText(cert) != hasText(key)) {
            throw new IllegalArgumentException("Set both changewell.cert and changewell.key.");
        }
        if (hasText(cert)) builder.certificate(Path.of(cert), Path.of(key));
        if (hasText(rings)) builder.rings(rings);
        return hasText(instance) ? builder.consumer(application, instance) : builder.consumer(application);
    }

    Path cacheFolder() {
        return hasText(cache) ? Path.of(cache) : Path.of(System.getProperty("user.home"), ".cache", "changewell");
    }
}
