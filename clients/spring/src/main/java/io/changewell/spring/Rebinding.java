package io.changewell.spring;

import java.beans.PropertyDescriptor;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.springframework.aop.framework.AopProxyUtils;
import org.springframework.beans.BeanWrapper;
import org.springframework.beans.BeanWrapperImpl;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.source.ConfigurationPropertyName;
import org.springframework.boot.context.properties.source.ConfigurationPropertySource;
import org.springframework.boot.context.properties.source.ConfigurationPropertySources;
import org.springframework.context.ConfigurableApplicationContext;

/**
 * Prepares the refresh of {@code @ConfigurationProperties} beans. With Spring Boot 3, Spring Cloud only sets the
 * properties that exist, and ignores {@code @Value}. The environment must already have the state.
 */
record Rebinding(ConfigurableApplicationContext context, State state, List<String> deleted) {
    List<String> inject(Binding.Bean bean) {
        Object target = targetOf(bean);
        if (target != null) context.getBeanFactory().autowireBean(target);
        return List.of();
    }

    /** Returns the deleted properties whose values the bean keeps. */
    List<String> restoreDefaults(Binding.Bean bean) {
        var annotation = context.findAnnotationOnBean(bean.name(), ConfigurationProperties.class, false);
        ConfigurationPropertyName prefix = Names.of(annotation.prefix());
        List<String> own = deleted.stream().filter(name -> prefix.isAncestorOf(Names.of(name)) && !has(name)).toList();
        Object target = targetOf(bean);
        if (target == null || own.isEmpty()) return List.of();
        try (DryRun dryRun = new DryRun(context, state)) {
            Object fresh = dryRun.bindSetters(bean);
            return own.stream()
                .filter(name -> !restore(target, fresh, Names.of(name).subName(prefix.getNumberOfElements()))).toList();
        }
    }

    /** Returns the object behind a proxy, or null if a lazy bean does not exist yet. */
    private Object targetOf(Binding.Bean bean) {
        Object instance = context.getBeanFactory().getSingleton(bean.name());
        if (instance == null) return null;
        return Objects.requireNonNullElse(AopProxyUtils.getSingletonTarget(instance), instance);
    }

    private boolean has(String property) {
        for (ConfigurationPropertySource source : ConfigurationPropertySources.get(context.getEnvironment())) {
            if (Overrides.decides(source, property)) return true;
        }
        return false;
    }

    /**
     * Copies one property, and returns false if the bean keeps its old value.
     *
     * @param fresh a new instance that is bound without the property
     * @param path the name of the property, without the prefix of the bean
     */
    @SuppressWarnings("unchecked")
    private static boolean restore(Object bean, Object fresh, ConfigurationPropertyName path) {
        BeanWrapper target = new BeanWrapperImpl(bean);
        for (PropertyDescriptor descriptor : target.getPropertyDescriptors()) {
            String name = descriptor.getName();
            if (!Names.of(name).equals(path.chop(1))) continue;
            if (!target.isReadableProperty(name)) return false;
            Object used = target.getPropertyValue(name);
            Object wanted = new BeanWrapperImpl(fresh).getPropertyValue(name);
            // Other beans can refer to a nested object, so it must stay the same instance if possible.
            boolean isNested = path.getNumberOfElements() > 1 && isBean(used) && isBean(wanted);
            if (isNested && restore(used, wanted, path.subName(1))) return true;
            if (target.isWritableProperty(name)) target.setPropertyValue(name, wanted);
            else if (bean instanceof Record) return false;
            else if (used instanceof Map<?, ?> map && wanted instanceof Map<?, ?> entries) {
                map.keySet().retainAll(entries.keySet());
                ((Map<Object, Object>) map).putAll(entries);
            } else if (used instanceof Collection<?> list && wanted instanceof Collection<?> items) {
                list.clear();
                ((Collection<Object>) list).addAll(items);
            } else return Objects.equals(used, wanted);
        }
        return true;
    }

    private static boolean isBean(Object value) {
        return value != null && !(value instanceof Map || value instanceof Collection || value.getClass().isArray());
    }
}
