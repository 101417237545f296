package io.changewell.spring;

import java.lang.reflect.Method;
import java.util.stream.Stream;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/** The bootstrap context of an application. Spring Boot 3 and 4 have its types in different packages. */
record Bootstrap(Object context) {
    /** @param owner an event or another object with the method {@code getBootstrapContext} */
    static Bootstrap of(Object owner) {
        return new Bootstrap(call(owner, "getBootstrapContext"));
    }

    /** Returns null if the context has no such object. */
    <T> T find(Class<T> type) {
        return type.cast(call(context, "getOrElse", type, null));
    }

    <T> void register(Class<T> type, T instance) {
        Class<?> supplier = methodOf(context, "register", 2).getParameterTypes()[1];
        Method of = ClassUtils.getStaticMethod(supplier, "of", Object.class);
        call(context, "register", type, ReflectionUtils.invokeMethod(of, null, instance));
    }

    private static Object call(Object target, String name, Object... arguments) {
        return ReflectionUtils.invokeMethod(methodOf(target, name, arguments.length), target, arguments);
    }

    private static Method methodOf(Object target, String name, int parameterCount) {
        Method method = Stream.of(target.getClass().getMethods())
            .filter(each -> each.getName().equals(name) && each.getParameterCount() == parameterCount)
            .findFirst().orElseThrow();
        ReflectionUtils.makeAccessible(method);
        return method;
    }
}
