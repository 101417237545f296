package io.changewell.spring;

import io.changewell.client.LocalReplica;
import io.changewell.client.ReplicaBuilder;
import java.io.FileNotFoundException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.UUID;
import org.springframework.boot.context.config.ConfigDataLocation;
import org.springframework.boot.context.config.ConfigDataResource;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.boot.context.properties.source.ConfigurationPropertyName;
import org.springframework.util.ResourceUtils;
import org.springframework.util.StringUtils;

/** The collection that {@code spring.config.import} names, and how to read it. */
final class Location extends ConfigDataResource {
    static final String PREFIX = "changewell:";

    final String tenant;
    final String collection;
    final boolean isOptional;
    private final String application;
    private final Settings settings;

    Location(ConfigDataLocation location, Binder binder) {
        super(location.isOptional());
        String path = location.getNonPrefixedValue(PREFIX);
        if (!path.matches("[^/]+(/[^/]+)+")) {
            throw new IllegalArgumentException("Invalid location in spring.config.import. Write "
                + "changewell:TENANT/COLLECTION, and set the address of the cluster in changewell.url.");
        }
        tenant = path.substring(0, path.lastIndexOf('/'));
        collection = path.substring(tenant.length() + 1);
        isOptional = location.isOptional();
        application = binder.bind("spring.application.name", String.class).orElse("application");
        settings = binder.bindOrCreate("changewell", Settings.class);
    }

    ReplicaBuilder builder(HealthProbe probe) {
        return settings.builder(application, tenant, probe).consumerCollections(collection).folder(folder());
    }

    boolean countsRequests() {
        return settings.countRequests() && !isLocal();
    }

    boolean isJob() {
        return settings.job();
    }

    boolean isOff() {
        return !settings.enabled();
    }

    /** Returns true if the application uses no cluster. */
    boolean isLocal() {
        return isOff() || StringUtils.hasText(settings.file());
    }

    Map<String, Map<String, String>> localValues() {
        if (isOff()) return Map.of(collection, Map.of());
        try {
            return LocalReplica.read(ResourceUtils.getFile(settings.file()).toPath(), collection);
        } catch (FileNotFoundException error) {
            throw new IllegalArgumentException("Cannot find " + settings.file() + ". Correct changewell.file.", error);
        }
    }

    Duration waitForCurrent() {
        return settings.waitForCurrent();
    }

    boolean allowsExpressions(String key) {
        return settings.allowExpressions().contains(key);
    }

    boolean allowsOverride(String property) {
        ConfigurationPropertyName name = Names.of(property);
        return settings.allowOverrides().stream().map(Names::of)
            .anyMatch(allowed -> allowed.equals(name) || allowed.isAncestorOf(name));
    }

    /** Spring loads the files of profiles after the imports of the main file, which could then read the wrong data. */
    void checkSettings(Binder complete) {
        if (complete.bindOrCreate("changewell", Settings.class).origin().equals(settings.origin())) return;
        throw new IllegalStateException("Spring has read changewell.url, rings, enabled or file after the import of "
            + this + ". Set them in the file that has spring.config.import, or in the environment.");
    }

    /** Applications accept different states, and clusters can have tenants with the same name. */
    Path folder() {
        byte[] identity = (application + "\n" + settings.url() + "\n" + this).getBytes(StandardCharsets.UTF_8);
        return settings.cacheFolder().resolve("spring-" + UUID.nameUUIDFromBytes(identity));
    }

    @Override
    public boolean equals(Object other) {
        return other instanceof Location && toString().equals(other.toString());
    }

    @Override
    public int hashCode() {
        return toString().hashCode();
    }

    @Override
    public String toString() {
        return PREFIX + tenant + "/" + collection;
    }
}
