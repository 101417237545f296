package io.changewell.client;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Objects;
import java.util.concurrent.Callable;

/**
 * Reads the token in a file. A program that replaces the file can leave it missing or empty for a moment, so this class
 * then returns the last token.
 */
final class TokenFile implements Callable<String> {
    private final Path path;
    private volatile String last;

    TokenFile(Path path) {
        this.path = Objects.requireNonNull(path);
    }

    @Override
    public String call() throws IOException {
        try {
            // Some editors start a file with a byte order mark.
            String token = new String(Files.readAllBytes(path), StandardCharsets.UTF_8).replace("\uFEFF", "").strip();
            if (token.isEmpty()) throw new IOException(path + ": the file is empty");
            if (!Http.isValidToken(token)) {
                throw new IOException(path + ": the file must contain only the token, as one line of ASCII text");
            }
            last = token;
        } catch (IOException error) {
            if (last == null) throw error;
        }
        return last;
    }
}
