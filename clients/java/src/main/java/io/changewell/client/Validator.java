package io.changewell.client;

/** Checks a state before the program uses it. See {@link ReplicaBuilder#validator(Validator)}. */
@FunctionalInterface
public interface Validator {
    /**
     * Accepts a state by returning. Calls never overlap, and later changes wait for the call.
     *
     * @param view all collections as they would be
     * @throws Exception to reject the state; everyone who can read the tenant sees the message
     */
    void validate(View view) throws Exception;

    /**
     * Checks the copy on disk, before all other states. By default, this method calls {@link #validate(View)}.
     *
     * @param view all stored collections
     * @throws Exception to open the replica as if there were no copy on disk
     */
    default void validateStored(View view) throws Exception {
        validate(view);
    }
}
