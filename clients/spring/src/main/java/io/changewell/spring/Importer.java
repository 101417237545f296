package io.changewell.spring;

import io.changewell.client.Decrypter;
import java.util.List;
import org.apache.commons.logging.Log;
import org.springframework.boot.context.config.ConfigData;
import org.springframework.boot.context.config.ConfigDataLoader;
import org.springframework.boot.context.config.ConfigDataLoaderContext;
import org.springframework.boot.context.config.ConfigDataLocation;
import org.springframework.boot.context.config.ConfigDataLocationResolver;
import org.springframework.boot.context.config.ConfigDataLocationResolverContext;
import org.springframework.boot.context.config.Profiles;
import org.springframework.boot.logging.DeferredLogFactory;

/** Handles {@code spring.config.import=changewell:TENANT/COLLECTION}. */
final class Importer implements ConfigDataLocationResolver<Location>, ConfigDataLoader<Location> {
    private final Log log;

    Importer(DeferredLogFactory logs) {
        log = logs.getLog(Importer.class);
    }

    @Override
    public boolean isResolvable(ConfigDataLocationResolverContext context, ConfigDataLocation location) {
        return location.hasPrefix(Location.PREFIX);
    }

    /** The import waits until the profiles are known, because they can change the settings. */
    @Override
    public List<Location> resolve(ConfigDataLocationResolverContext context, ConfigDataLocation location) {
        return List.of();
    }

    @Override
    public List<Location> resolveProfileSpecific(
            ConfigDataLocationResolverContext context, ConfigDataLocation location, Profiles profiles) {
        return List.of(new Location(location, context.getBinder()));
    }

    @Override
    public ConfigData load(ConfigDataLoaderContext context, Location location) {
        Bootstrap bootstrap = Bootstrap.of(context);
        Lifecycle lifecycle = bootstrap.find(Lifecycle.class);
        if (lifecycle == null && location.isOff()) return ConfigData.EMPTY;
        if (lifecycle == null) {
            throw new IllegalStateException("The import of " + location + " needs a SpringApplication.");
        }
        // `/actuator/refresh` repeats all imports. It keeps the existing source, which is up to date.
        if (lifecycle.hasImported) return ConfigData.EMPTY;
        return new ConfigData(List.of(lifecycle.subscribe(location, bootstrap.find(Decrypter.class), log)));
    }
}
