package io.changewell.spring;

import io.changewell.client.ReplicaBuilder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.Objects;
import java.util.UUID;
import org.springframework.boot.context.config.ConfigDataLocation;
import org.springframework.boot.context.config.ConfigDataResource;
import org.springframework.boot.context.properties.bind.Binder;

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

    ReplicaBuilder builder() {
        return settings.builder(application).tenant(tenant).inherit().consumerCollections(collection).folder(folder());
    }

    boolean allowsExpressions(String key) {
        return settings.allowExpressions().contains(key);
    }

    /** Spring loads the files of profiles after the imports of the main file, which could then read the wrong data. */
    void checkSettings(Binder complete) {
        Settings last = complete.bindOrCreate("changewell", Settings.class);
        if (last.url().equals(settings.url()) && Objects.equals(last.rings(), settings.rings())) return;
        throw new IllegalStateException("Spring has read changewell.url or changewell.rings after the import of " + this
            + ". Set them in the file that has spring.config.import, or in the environment.");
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
