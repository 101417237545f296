package io.changewell.client;

import java.net.IDN;
import java.net.URI;
import java.net.URISyntaxException;
import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.util.ArrayDeque;
import java.util.Base64;
import java.util.Deque;
import java.util.Locale;
import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The URL of a node.
 *
 * @param scheme {@code http} or {@code https}
 * @param host a name, or an IP address; IPv6 addresses have brackets
 * @param port a colon and the number, or an empty text
 * @param path the prefix of all paths, without a trailing slash
 * @param authorization the user name and password of the URL as the value of an Authorization header, or null
 * @param clusterId the cluster that has reported this address; null for a configured URL, which can lead to any cluster
 */
record Node(String scheme, String host, String port, String path, String authorization, String clusterId) {
    /** Follows the URL standard of the WHATWG, like Node.js. The class URI rejects many of these URLs. */
    private static final Pattern URL = Pattern.compile("(?<scheme>https?):/*(?:(?<user>[^/?#]*)@)?"
        + "(?<host>\\[[\\da-f.]*:[\\da-f:.]+(?:%[\\w.]+)?]|[^\\x00-\\x20#%/:<>?@\\[\\]^|]+)(?<port>:\\d*)?"
        + "(?<path>/[^?#]*)?(?:[?#].*)?", Pattern.CASE_INSENSITIVE);
    private static final Pattern NOT_IN_PATH = Pattern.compile("%(?!\\p{XDigit}{2})|[^\\w%.~!$&'()*+,;=:@-]");
    private static final Pattern OWN_HOST = Pattern.compile(
        "(.+\\.)?localhost\\.?|127\\.[\\d.]+|0\\.0\\.0\\.0|\\[([0:]+1?|::ffff:(127\\.|7f..:).+)]");

    /** Returns null unless the text is a URL with the scheme http or https. Ignores the query and the fragment. */
    static Node parse(String text) {
        Matcher url = URL.matcher(text.trim().replaceAll("[\t\r\n]", "").replace('\\', '/'));
        if (!url.matches()) return null;
        String host = url.group("host");
        try {
            if (!host.chars().allMatch(c -> c < 0x80)) host = IDN.toASCII(host);
        } catch (IllegalArgumentException invalid) {
            return null;
        }
        String port = Objects.requireNonNullElse(url.group("port"), "");
        return new Node(url.group("scheme").toLowerCase(Locale.ROOT),
            host.startsWith("[") ? host : host.toLowerCase(Locale.ROOT), port.equals(":") ? "" : port,
            pathOf(Objects.requireNonNullElse(url.group("path"), "")), authorizationOf(url.group("user")), null);
    }

    private static String pathOf(String text) {
        Deque<String> segments = new ArrayDeque<>();
        for (String segment : text.replaceFirst("/", "").split("/")) {
            if (segment.equals("..")) segments.pollLast();
            else if (!segment.equals(".")) {
                segments.add(NOT_IN_PATH.matcher(segment).replaceAll(found -> Http.escape(found.group())));
            }
        }
        return ("/" + String.join("/", segments)).replaceAll("/+$", "");
    }

    private static String authorizationOf(String user) {
        if (user == null || user.isEmpty() || user.equals(":")) return null;
        // URLDecoder is for forms: it replaces a plus with a space, and rejects a percent sign without digits.
        String escaped = user.replaceAll("%(?!\\p{XDigit}{2})", "%25").replace("+", "%2B");
        String credentials = URLDecoder.decode(escaped, StandardCharsets.UTF_8) + (user.contains(":") ? "" : ":");
        return basic(credentials);
    }

    /** Returns the value of an Authorization header for {@code name:password}. */
    static String basic(String credentials) {
        return "Basic " + Base64.getEncoder().encodeToString(credentials.getBytes(StandardCharsets.UTF_8));
    }

    Node with(String newAuthorization) {
        return new Node(scheme, host, port, path, newAuthorization, clusterId);
    }

    /** Returns another member of the cluster, with the same scheme and credentials. Null if the address is invalid. */
    Node member(String address, String cluster) {
        Node member = parse(scheme + "://" + address);
        return member == null ? null : new Node(scheme, member.host, member.port, "", authorization, cluster);
    }

    /** Returns true if the name leads to the host of the caller. */
    boolean isOwnHost() {
        return OWN_HOST.matcher(host).matches();
    }

    /** Returns false for a host that the class URI, and therefore HttpClient, rejects, such as {@code stack_cw}. */
    boolean isValidInUri() {
        try {
            return new URI("//" + host).getHost() != null;
        } catch (URISyntaxException invalid) {
            return false;
        }
    }

    /** Returns the URL without credentials. */
    @Override
    public String toString() {
        return scheme + "://" + host + port + path;
    }
}
