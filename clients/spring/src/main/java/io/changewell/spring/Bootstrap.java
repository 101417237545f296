package io.changewell.spring;

import static io.changewell.spring.Reflection.call;
import static io.changewell.spring.Reflection.methodsOf;

import java.lang.reflect.Method;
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
        Class<?> supplier = methodsOf(context, "register").findFirst().orElseThrow().getParameterTypes()[1];
        Method of = ClassUtils.getStaticMethod(supplier, "of", Object.class);
        call(context, "register", type, ReflectionUtils.invokeMethod(of, null, instance));
    }
}
