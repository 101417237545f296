package io.changewell.client;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** The environment variables of the command {@code changewell}. Errors name a variable, and never show a secret. */
final class Variables {
    private static final String URL = "CHANGEWELL_URL";
    private static final String TOKEN = "CHANGEWELL_TOKEN";
    private static final String TOKEN_FILE = "CHANGEWELL_TOKEN_FILE";
    private static final String USER = "CHANGEWELL_USER";
    private static final String CA = "CHANGEWELL_CALL_CA";
    private static final String CERT = "CHANGEWELL_CALL_CERT";
    private static final String KEY = "CHANGEWELL_CALL_KEY";
    private static final String CACHE = "CHANGEWELL_CACHE";

    private final Map<String, String> all;

    Variables(Map<String, String> all) {
        this.all = Map.copyOf(all);
    }

    /** Returns a copy of the builder with each group of settings that it lacks. */
    Client.Builder complete(Client.Builder given) {
        Client.Builder client = given.copy();
        if (client.urls == null) client.urls = urls();
        if (client.token == null && client.basic == null) addCredentials(client);
        if (client.ca == null && has(CA)) client.ca(file(CA));
        if (client.certificate != null) return client;
        if (has(CERT) != has(KEY)) throw new IllegalArgumentException("Set both " + CERT + " and " + KEY + ".");
        return has(CERT) ? client.certificate(file(CERT), file(KEY)) : client;
    }

    /** Each cluster has its own folder, because clusters can have tenants with the same name. Can return null. */
    Path folderFor(List<String> urls) {
        // The text of a node has no password, which can change. An invalid URL fails later.
        Stream<String> bases = urls.stream().map(url -> String.valueOf(Node.parse(url)));
        String name = ReplicaFile.hashOf(bases.sorted().collect(Collectors.joining(",")));
        if (has(CACHE)) return Path.of(get(CACHE), name);
        Path cache = Path.of(get("XDG_CACHE_HOME"));
        if (!cache.isAbsolute()) cache = Path.of(has("HOME") ? get("HOME") : get("USERPROFILE")).resolve(".cache");
        if (cache.isAbsolute()) return cache.resolve("changewell").resolve(name);
        ProblemLog.warn("HOME is not set, so there is no copy for a start during an outage. Set " + CACHE + ".");
        return null;
    }

    private List<String> urls() {
        if (!has(URL)) return List.of("http://localhost:9000");
        List<String> urls = Arrays.stream(get(URL).split(",", -1)).map(String::strip).toList();
        if (urls.stream().allMatch(url -> Node.parse(url) != null)) return urls;
        throw new IllegalArgumentException(URL + " is invalid. Example: https://cw-1.example:9000,https://cw-2:9000");
    }

    private void addCredentials(Client.Builder client) {
        List<String> names = List.of(TOKEN, TOKEN_FILE, USER).stream().filter(this::has).toList();
        if (names.size() > 1) throw new IllegalArgumentException("Set only one of " + String.join(", ", names) + ".");
        if (has(TOKEN)) {
            if (!Http.isValidToken(get(TOKEN).strip())) {
                throw new IllegalArgumentException(TOKEN + " must contain only the token, as one line of ASCII text.");
            }
            client.token(() -> get(TOKEN));
        } else if (has(TOKEN_FILE)) {
            TokenFile file = new TokenFile(Path.of(get(TOKEN_FILE)));
            try {
                file.call();
            } catch (IOException error) {
                throw unreadable(TOKEN_FILE, error);
            }
            client.token(file);
        } else if (has(USER)) {
            String[] parts = get(USER).split(":", 2);
            if (parts.length < 2) throw new IllegalArgumentException(USER + " must have the form name:password.");
            client.user(parts[0], parts[1]);
        }
    }

    private Path file(String name) {
        Path path = Path.of(get(name));
        try {
            Files.readAllBytes(path);
            return path;
        } catch (IOException error) {
            throw unreadable(name, error);
        }
    }

    /** The message of the error has the path, which can be a secret that was meant for another variable. */
    private static IllegalArgumentException unreadable(String name, IOException error) {
        String reason = error.getClass() == IOException.class ? "wrong content" : error.getClass().getSimpleName();
        return new IllegalArgumentException("Cannot read the file in " + name + " (" + reason + "). Correct the path.");
    }

    private boolean has(String name) {
        return !get(name).isEmpty();
    }

    private String get(String name) {
        return all.getOrDefault(name, "");
    }
}
