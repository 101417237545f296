package io.changewell.spring;

import java.util.function.Consumer;
import org.springframework.core.env.MapPropertySource;

/** The properties of a state. Tells an observer which names are requested, including those without a value. */
final class ObservedSource extends MapPropertySource {
    private final State state;
    private final Consumer<String> observer;

    ObservedSource(State state, Consumer<String> observer) {
        super(state.source().getName(), state.source().getSource());
        this.state = state;
        this.observer = observer;
    }

    @Override
    public String[] getPropertyNames() {
        return state.source().getPropertyNames();
    }

    @Override
    public Object getProperty(String property) {
        observer.accept(property);
        return super.getProperty(property);
    }
}
