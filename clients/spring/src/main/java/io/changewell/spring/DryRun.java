package io.changewell.spring;

import java.util.Set;
import org.springframework.beans.BeanUtils;
import org.springframework.beans.factory.annotation.QualifierAnnotationAutowireCandidateResolver;
import org.springframework.beans.factory.config.DependencyDescriptor;
import org.springframework.beans.factory.support.DefaultListableBeanFactory;
import org.springframework.beans.factory.support.RootBeanDefinition;
import org.springframework.boot.context.properties.ConfigurationPropertiesBindingPostProcessor;
import org.springframework.boot.context.properties.ConstructorBound;
import org.springframework.boot.context.properties.bind.Bindable;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.boot.context.properties.source.ConfigurationPropertyName;
import org.springframework.boot.context.properties.source.ConfigurationPropertySources;
import org.springframework.boot.logging.LogLevel;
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
    private final ObservedSource observed;

    DryRun(ConfigurableApplicationContext application, State state) {
        MutablePropertySources sources = environment.getPropertySources();
        for (PropertySource<?> source : application.getEnvironment().getPropertySources()) {
            if (!ConfigurationPropertySources.isAttachedConfigurationPropertySource(source)) sources.addLast(source);
        }
        observed = new ObservedSource(state);
        sources.replace(observed.getName(), observed);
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
        observed.startRecording();
        binding.action().accept(this);
        return observed.stopRecording();
    }

    void bindConstructor(String name, Class<?> type) {
        ConstructorBound.from(beans, name, type);
    }

    void bindSetters(String name, Class<?> type, RootBeanDefinition definition) {
        var binder = beans.getBean(ConfigurationPropertiesBindingPostProcessor.class);
        // The annotations can be on the factory method of the definition.
        beans.registerBeanDefinition(name, definition.cloneBeanDefinition());
        try {
            binder.postProcessBeforeInitialization(BeanUtils.instantiateClass(type), name);
        } finally {
            beans.removeBeanDefinition(name);
        }
    }

    /** An unknown level passes a refresh, but would prevent the next start. */
    void bindLogLevels() {
        Binder.get(environment).bind("logging.level", Bindable.mapOf(String.class, LogLevel.class));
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
