package io.changewell.spring;

import org.springframework.beans.factory.BeanCreationException;
import org.springframework.boot.context.properties.bind.BindException;
import org.springframework.boot.context.properties.bind.validation.BindValidationException;
import org.springframework.validation.FieldError;
import org.springframework.validation.ObjectError;

/** An error that all readers of the tenant may see. It has only names, because Spring's messages can quote secrets. */
final class Refusal extends RuntimeException {
    private static final long serialVersionUID = 1;

    Refusal(String fact, Throwable cause) {
        super(fact + ". The log of the application has the details.", cause);
    }

    /** Describes the innermost cause that names a property or a bean. */
    static Refusal of(Throwable error) {
        if (error instanceof Refusal known) return known;
        String fact = "The application fails with " + error.getClass().getSimpleName();
        for (Throwable cause = error; cause != null; cause = cause.getCause()) {
            if (cause instanceof BeanCreationException bean) fact = "Cannot create the bean " + bean.getBeanName();
            else if (cause instanceof BindException binding) fact = "Cannot bind " + binding.getName();
            else if (cause instanceof BindValidationException invalid) fact = describe(invalid);
        }
        return new Refusal(fact, error);
    }

    private static String describe(BindValidationException invalid) {
        ObjectError first = invalid.getValidationErrors().getAllErrors().get(0);
        String field = first instanceof FieldError each ? "." + each.getField() : "";
        return first.getObjectName() + field + " violates the constraint " + first.getCode();
    }
}
