package io.changewell.spring;

import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import org.springframework.boot.context.properties.source.ConfigurationPropertyName;
import org.springframework.core.env.MapPropertySource;

/** The properties of a state. Records which names are requested, including those without a value. */
final class ObservedSource extends MapPropertySource {
    private final Set<String> requested = ConcurrentHashMap.newKeySet();
    private volatile boolean isRecording;

    ObservedSource(State state) {
        super(state.source().getName(), state.source().getSource());
    }

    @Override
    public Object getProperty(String property) {
        if (isRecording) requested.add(property);
        return super.getProperty(property);
    }

    void startRecording() {
        requested.clear();
        isRecording = true;
    }

    Set<ConfigurationPropertyName> stopRecording() {
        isRecording = false;
        return requested.stream().map(Names::of).collect(Collectors.toSet());
    }
}
