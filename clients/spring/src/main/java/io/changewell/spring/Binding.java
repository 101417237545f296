package io.changewell.spring;

import java.lang.reflect.AnnotatedElement;
import java.lang.reflect.Executable;
import java.lang.reflect.Method;
import java.lang.reflect.Parameter;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import javax.sql.DataSource;
import org.springframework.aop.framework.AopProxyUtils;
import org.springframework.aop.scope.ScopedProxyUtils;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.beans.factory.config.DependencyDescriptor;
import org.springframework.beans.factory.support.RootBeanDefinition;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.bind.BindMethod;
import org.springframework.core.MethodParameter;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/**
 * A place at which the application reads properties: a {@code @Value}, or a {@code @ConfigurationProperties} bean.
 *
 * @param isFixed true if a refresh does not reach the place
 * @param action repeats the binding in a dry run
 */
record Binding(boolean isFixed, Consumer<DryRun> action) {
    /** Includes the fixed places, because the application must be able to restart with each accepted state. */
    static List<Binding> allOf(ConfigurableListableBeanFactory beans) {
        List<Binding> all = new ArrayList<>(List.of(new Binding(false, DryRun::bindLogLevels)));
        for (String name : beans.getBeanDefinitionNames()) {
            boolean isProxy = beans.containsBeanDefinition(ScopedProxyUtils.getTargetBeanName(name));
            RootBeanDefinition definition = (RootBeanDefinition) beans.getMergedBeanDefinition(name);
            if (isProxy || definition.isAbstract()) continue;
            Class<?> type = classOf(beans, name);
            if (type == null) continue;
            boolean hasProperties = beans.findAnnotationOnBean(name, ConfigurationProperties.class, false) != null;
            boolean isImmutable = definition.getAttribute(BindMethod.class.getName()) == BindMethod.VALUE_OBJECT;
            boolean hasSetters = hasProperties && !isImmutable;
            // A pool keeps its connections.
            boolean isRebound = hasSetters && !DataSource.class.isAssignableFrom(type);
            boolean isFixed = definition.isSingleton() && !isRebound;
            if (isImmutable) all.add(new Binding(isFixed, dryRun -> dryRun.bindConstructor(name, type)));
            if (hasSetters) all.add(new Binding(isFixed, dryRun -> dryRun.bindSetters(name, type, definition)));
            for (DependencyDescriptor point : valuesOf(type, definition.getResolvedFactoryMethod())) {
                all.add(new Binding(isFixed, dryRun -> dryRun.resolve(point)));
            }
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
