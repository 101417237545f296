package io.changewell.spring;

import java.lang.reflect.Method;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/** Calls the methods of types that Spring Boot 3 and 4 have in different packages. */
final class Reflection {
    private Reflection() {}

    static Object call(Object target, String name, Object... arguments) {
        Method method = methodsOf(target, name).filter(each -> accepts(each, arguments)).findFirst().orElseThrow();
        ReflectionUtils.makeAccessible(method);
        return ReflectionUtils.invokeMethod(method, target, arguments);
    }

    static Stream<Method> methodsOf(Object target, String name) {
        return Stream.of(target.getClass().getMethods()).filter(each -> each.getName().equals(name));
    }

    private static boolean accepts(Method method, Object[] arguments) {
        Class<?>[] types = method.getParameterTypes();
        return types.length == arguments.length
            && IntStream.range(0, types.length).allMatch(at -> ClassUtils.isAssignableValue(types[at], arguments[at]));
    }
}
