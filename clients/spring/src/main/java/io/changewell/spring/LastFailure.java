package io.changewell.spring;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.apache.commons.logging.LogFactory;

/**
 * Remembers the last state with which the application has failed, so that the next start can avoid it.
 *
 * @param file null to remember nothing
 */
record LastFailure(Path file) {
    boolean is(State state) {
        try {
            return file != null && Files.readString(file).equals(state.digest());
        } catch (IOException missing) {
            return false;
        }
    }

    void set(State state) {
        write(state.digest());
    }

    void forget(State state) {
        if (is(state)) write("");
    }

    private void write(String text) {
        if (file == null) return;
        try {
            Files.createDirectories(file.getParent());
            Files.writeString(file, text);
        } catch (IOException error) {
            LogFactory.getLog(LastFailure.class).warn("Cannot write " + file + ". Set changewell.cache.", error);
        }
    }
}
