package io.changewell.spring;

import java.lang.reflect.AnnotatedElement;
import java.lang.reflect.Constructor;
import java.lang.reflect.Executable;
import java.lang.reflect.Method;
import java.lang.reflect.Parameter;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;
import javax.sql.DataSource;
import org.apache.commons.logging.LogFactory;
import org.springframework.aop.framework.AopProxyUtils;
import org.springframework.aop.scope.ScopedProxyUtils;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.beans.factory.config.DependencyDescriptor;
import org.springframework.beans.factory.support.RootBeanDefinition;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.bind.BindMethod;
import org.springframework.cloud.context.properties.ConfigurationPropertiesRebinder;
import org.springframework.core.MethodParameter;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/**
 * A place at which the application reads properties: a {@code @Value}, or a {@code @ConfigurationProperties} bean.
 *
 * @param isFixed true if a refresh does not reach the place
 * @param action repeats the binding in a dry run
 * @param repair null unless the place needs a step that some versions of Spring Cloud omit
 */
record Binding(boolean isFixed, Consumer<DryRun> action, Repair repair) {
    /** A {@code @ConfigurationProperties} bean with setters. */
    record Bean(String name, Class<?> type, RootBeanDefinition definition) {}

    interface Repair {
        /** Changes a bean before its refresh. Returns the deleted properties whose values it keeps. */
        List<String> run(Rebinding rebinding);
    }

    Binding(boolean isFixed, Consumer<DryRun> action) {
        this(isFixed, action, null);
    }

    /** Includes the fixed places, because the application must be able to restart with each accepted state. */
    static List<Binding> allOf(ConfigurableListableBeanFactory beans) {
        List<Binding> all = new ArrayList<>(List.of(new Binding(false, DryRun::bindLogLevels)));
        ConfigurationPropertiesRebinder rebinder =
            beans.getBeanProvider(ConfigurationPropertiesRebinder.class).getIfUnique();
        Set<String> excluded = rebinder == null ? Set.of() : rebinder.getNeverRefreshable();
        for (String name : beans.getBeanDefinitionNames()) {
            try {
                all.addAll(of(beans, name, excluded));
            } catch (RuntimeException | LinkageError error) {
                // The class of a bean that is never created can refer to a missing library.
                LogFactory.getLog(Binding.class).debug("Skipping the bean " + name, error);
            }
        }
        return all;
    }

    /** @param excluded the names and classes of the beans that Spring Cloud never refreshes */
    private static List<Binding> of(ConfigurableListableBeanFactory beans, String name, Set<String> excluded) {
        List<Binding> all = new ArrayList<>();
        boolean isProxy = beans.containsBeanDefinition(ScopedProxyUtils.getTargetBeanName(name));
        RootBeanDefinition definition = (RootBeanDefinition) beans.getMergedBeanDefinition(name);
        if (isProxy || definition.isAbstract()) return all;
        Class<?> type = classOf(beans, name);
        if (type == null) return all;
        boolean hasProperties = beans.findAnnotationOnBean(name, ConfigurationProperties.class, false) != null;
        boolean isImmutable = definition.getAttribute(BindMethod.class.getName()) == BindMethod.VALUE_OBJECT;
        boolean hasSetters = hasProperties && !isImmutable;
        // A pool keeps its connections.
        boolean isRebound = hasSetters && !DataSource.class.isAssignableFrom(type)
            && !excluded.contains(name) && !excluded.contains(type.getName());
        boolean isFixed = definition.isSingleton() && !isRebound;
        if (isImmutable) all.add(new Binding(isFixed, dryRun -> dryRun.bindConstructor(name, type)));
        Bean bean = new Bean(name, type, definition);
        boolean staysInPlace = definition.isSingleton() && isRebound;
        if (hasSetters) {
            Repair repair = staysInPlace ? rebinding -> rebinding.restoreDefaults(bean) : null;
            all.add(new Binding(isFixed, dryRun -> dryRun.bindSetters(bean), repair));
        }
        Method factory = definition.getResolvedFactoryMethod();
        for (DependencyDescriptor point : valuesOf(type, factory)) {
            boolean isArgument = point.getMember() instanceof Constructor || point.getMember().equals(factory);
            Repair repair = staysInPlace && !isArgument ? rebinding -> rebinding.inject(bean) : null;
            boolean isOnce = definition.isSingleton() && repair == null;
            all.add(new Binding(isOnce, dryRun -> dryRun.resolve(point), repair));
        }
        return all;
    }

    /** Returns the class behind all proxies, or null if it is unknown. */
    private static Class<?> classOf(ConfigurableListableBeanFactory beans, String name) {
        Object instance = beans.getSingleton(name);
        Class<?> type = instance == null ? beans.getType(name, false) : AopProxyUtils.ultimateTargetClass(instance);
        return type == null ? null : ClassUtils.getUserClass(type);
    }

    /** Returns the fields and parameters with {@code @Value}. The factory method can be null. */
    private static List<DependencyDescriptor> valuesOf(Class<?> type, Method factory) {
        List<DependencyDescriptor> points = new ArrayList<>();
        ReflectionUtils.doWithFields(type, field -> points.add(new DependencyDescriptor(field, true)),
            Binding::isValue);
        List<Executable> calls = new ArrayList<>();
        if (factory == null) calls.addAll(List.of(type.getDeclaredConstructors()));
        else calls.add(factory);
        ReflectionUtils.doWithMethods(type, calls::add,
            method -> isValue(method) || method.isAnnotationPresent(Autowired.class));
        for (Executable call : calls) {
            for (Parameter parameter : call.getParameters()) {
                if (!isValue(call) && !isValue(parameter)) continue;
                points.add(new DependencyDescriptor(MethodParameter.forParameter(parameter), true));
            }
        }
        return points;
    }

    private static boolean isValue(AnnotatedElement element) {
        return AnnotatedElementUtils.isAnnotated(element, Value.class);
    }
}
