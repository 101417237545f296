package io.changewell.spring;

import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import org.springframework.beans.BeanUtils;
import org.springframework.beans.factory.annotation.QualifierAnnotationAutowireCandidateResolver;
import org.springframework.beans.factory.config.DependencyDescriptor;
import org.springframework.beans.factory.support.DefaultListableBeanFactory;
import org.springframework.boot.context.properties.ConfigurationPropertiesBindingPostProcessor;
import org.springframework.boot.context.properties.ConstructorBound;
import org.springframework.boot.context.properties.source.ConfigurationPropertyName;
import org.springframework.boot.context.properties.source.ConfigurationPropertySources;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.support.GenericApplicationContext;
import org.springframework.core.env.AbstractEnvironment;
import org.springframework.core.env.ConfigurableEnvironment;
import org.springframework.core.env.MutablePropertySources;
import org.springframework.core.env.PropertySource;

/**
 * Binds a state to temporary objects, without changing the application. A second context has the new properties, and
 * uses the converters and validators of the application.
 */
final class DryRun implements AutoCloseable {
    private final ConfigurableEnvironment environment = new AbstractEnvironment() {};
    private final DefaultListableBeanFactory beans;
    private final GenericApplicationContext context;
    private final Map<ConfigurationPropertyName, Map<String, Object>> groups;
    private final Set<String> requested = new HashSet<>();

    DryRun(ConfigurableApplicationContext application, State state) {
        groups = Names.byRoot(state.source().getSource());
        MutablePropertySources sources = environment.getPropertySources();
        for (PropertySource<?> source : application.getEnvironment().getPropertySources()) {
            if (!ConfigurationPropertySources.isAttachedConfigurationPropertySource(source)) sources.addLast(source);
        }
        sources.replace(state.source().getName(), new ObservedSource(state, requested::add));
        ConfigurationPropertySources.attach(environment);

        // A parent context would also get the events of this one.
        beans = new DefaultListableBeanFactory(application.getBeanFactory());
        beans.setAutowireCandidateResolver(new QualifierAnnotationAutowireCandidateResolver());
        beans.setConversionService(application.getBeanFactory().getConversionService());
        beans.addEmbeddedValueResolver(environment::resolveRequiredPlaceholders);
        context = new GenericApplicationContext(beans);
        context.setEnvironment(environment);
        ConfigurationPropertiesBindingPostProcessor.register(context);
        context.refresh();
    }

    /** Throws if the binding fails. Returns the properties that it has read. */
    Set<ConfigurationPropertyName> run(Binding binding) {
        requested.clear();
        binding.action().accept(this);
        return requested.stream().map(Names::of).collect(Collectors.toSet());
    }

    /** Returns the properties and lists that the last binding has asked for in a form that the state does not have. */
    Set<String> missed() {
        Set<String> missed = new HashSet<>();
        for (String name : requested) {
            Map<String, Object> values = groups.get(Names.of(name));
            if (values == null || values.keySet().stream().anyMatch(requested::contains)) continue;
            missed.add(Names.rootOf(values.keySet().iterator().next()));
        }
        return missed;
    }

    void bindConstructor(String name, Class<?> type) {
        ConstructorBound.from(beans, name, type);
    }

    Object bindSetters(Binding.Bean bean) {
        var binder = beans.getBean(ConfigurationPropertiesBindingPostProcessor.class);
        // The annotations can be on the factory method of the definition.
        beans.registerBeanDefinition(bean.name(), bean.definition().cloneBeanDefinition());
        try {
            return binder.postProcessBeforeInitialization(BeanUtils.instantiateClass(bean.type()), bean.name());
        } finally {
            beans.removeBeanDefinition(bean.name());
        }
    }

    /** An unknown level passes a refresh, but would prevent the next start. */
    void bindLogLevels() {
        LogLevels.of(environment);
    }

    void resolve(DependencyDescriptor point) {
        try {
            beans.resolveDependency(point, null);
        } catch (RuntimeException error) {
            // The default after the colon can be a secret.
            String expression = String.valueOf(beans.getAutowireCandidateResolver().getSuggestedValue(point));
            String owner = point.getMember().getDeclaringClass().getSimpleName();
            throw new Refusal("Cannot bind " + expression.replaceAll(":[^}]*", "") + " in " + owner, error);
        }
    }

    @Override
    public void close() {
        context.close();
    }
}
