package io.changewell.client;

import java.math.BigDecimal;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * Reads JSON (RFC 8259) without a library. Applications that already use a JSON library can pass its reader to
 * {@link Replica#collection(String, Decoder)} instead.
 */
public final class Json {
    private final String text;
    /** If false, the text is only checked. */
    private final boolean build;
    private int at;

    private Json(String text, boolean build) {
        this.text = text;
        this.build = build;
    }

    /**
     * Parses a JSON value. If an object has several members with the same name, the last one counts.
     *
     * @param text the JSON text
     * @return an unmodifiable {@code Map} or {@code List}, a {@code String}, a {@code Long} for integers that fit, a
     *     {@code BigDecimal} for other numbers, a {@code Boolean}, or null
     * @throws IllegalArgumentException if the text is not valid JSON
     */
    public static Object read(String text) {
        return new Json(text, true).document();
    }

    /** Parses a JSON object. Throws IllegalArgumentException if the text is not a valid object. */
    @SuppressWarnings("unchecked")
    static Map<String, Object> readObject(String text) {
        return members(read(text));
    }

    /** Throws IllegalArgumentException if the value is not an object. */
    @SuppressWarnings("unchecked")
    static Map<String, Object> members(Object value) {
        if (value instanceof Map<?, ?> members) return (Map<String, Object>) members;
        throw new IllegalArgumentException("Invalid JSON: expected an object.");
    }

    /** Throws IllegalArgumentException if the text is not valid JSON. */
    static void check(String text) {
        new Json(text, false).document();
    }

    /** Returns the unchanged text of each member. Throws IllegalArgumentException if the text is not a valid object. */
    static Map<String, String> memberTexts(String text) {
        check(text);
        Json names = new Json(text, true);
        Json values = new Json(text, false);
        if (names.next() != '{') throw names.invalid("expected an object");
        Map<String, String> members = new LinkedHashMap<>();
        while (text.charAt(names.at++) != '}' && names.next() != '}') {
            String name = names.name();
            values.at = names.at;
            values.value();
            members.put(name, text.substring(names.at, values.at).strip());
            names.at = values.at;
            names.next();
        }
        return members;
    }

    /** Returns the text as a JSON string, with quotation marks. */
    static String quote(String text) {
        StringBuilder json = new StringBuilder(text.length() + 2).append('"');
        for (int i = 0; i < text.length(); i++) {
            char c = text.charAt(i);
            if (c == '"' || c == '\\') json.append('\\').append(c);
            else if (c < ' ' || Character.isSurrogate(c)) json.append(String.format("\\u%04x", (int) c));
            else json.append(c);
        }
        return json.append('"').toString();
    }

    /** Throws IllegalArgumentException if a successful response is not from a node, but for example from a proxy. */
    static long revisionOf(Map<String, Object> response) {
        if (response.get("revision") instanceof Long revision) return revision;
        throw new IllegalArgumentException("The response has no revision.");
    }

    /** Encodes a JSON text as UTF-8. Escapes unpaired surrogates, which would otherwise become question marks. */
    static byte[] encode(String text) {
        StringBuilder json = new StringBuilder();
        int copied = 0;
        for (int i = 0; i < text.length(); i++) {
            char c = text.charAt(i);
            if (!Character.isSurrogate(c)) continue;
            if (text.codePointAt(i) > 0xffff) i++;
            else {
                json.append(text, copied, i).append(String.format("\\u%04x", (int) c));
                copied = i + 1;
            }
        }
        return (copied == 0 ? text : json + text.substring(copied)).getBytes(StandardCharsets.UTF_8);
    }

    private Object document() {
        Object value = value();
        if (next() != 0) throw invalid("unexpected text after the value");
        return value;
    }

    /** An object or array that is not complete yet. */
    private final class Level {
        final char end;
        final Map<String, Object> members;
        final List<Object> items;
        /** Name of the current member, or null in an array. */
        String name;
        final Level parent;

        Level(char end, Level parent) {
            this.end = end;
            this.parent = parent;
            members = build && end == '}' ? new LinkedHashMap<>() : null;
            items = build && end == ']' ? new ArrayList<>() : null;
        }
    }

    /** Not recursive, because deeply nested values would overflow the stack. */
    private Object value() {
        Level level = null;
        while (true) {
            char c = next();
            Object value;
            if (c == '{' || c == '[') {
                at++;
                if (next() != (c == '{' ? '}' : ']')) {
                    level = new Level(c == '{' ? '}' : ']', level);
                    if (c == '{') level.name = name();
                    continue;
                }
                at++;
                value = c == '{' ? Map.of() : List.of();
            } else {
                value = scalar(c);
            }
            while (true) {
                if (level == null) return value;
                if (build && level.name != null) level.members.put(level.name, value);
                else if (build) level.items.add(value);
                char after = next();
                if (after != ',' && after != level.end) throw invalid("expected ',' or '" + level.end + "'");
                at++;
                if (after == ',') {
                    if (level.name != null) level.name = name();
                    break;
                }
                if (build) {
                    value = level.name != null
                        ? Collections.unmodifiableMap(level.members) : Collections.unmodifiableList(level.items);
                }
                level = level.parent;
            }
        }
    }

    private String name() {
        if (next() != '"') throw invalid("expected the name of a member");
        String name = string();
        if (next() != ':') throw invalid("expected ':'");
        at++;
        return name;
    }

    private Object scalar(char first) {
        if (first == '"') return string();
        if (first == '-' || isDigit(first)) return number();
        if (text.startsWith("true", at)) return literal(4, true);
        if (text.startsWith("false", at)) return literal(5, false);
        if (text.startsWith("null", at)) return literal(4, null);
        throw invalid("expected a value");
    }

    /** Skips white space, and returns the next character, or 0 at the end of the text. */
    private char next() {
        while (at < text.length()) {
            char c = text.charAt(at);
            if (c != ' ' && c != '\n' && c != '\r' && c != '\t') {
                if (c == 0) throw invalid("unexpected character");
                return c;
            }
            at++;
        }
        return 0;
    }

    private Object literal(int length, Object value) {
        at += length;
        return value;
    }

    private String string() {
        int start = ++at;
        StringBuilder unescaped = null;
        for (; at < text.length(); at++) {
            char c = text.charAt(at);
            if (c < ' ') throw invalid("control character in a string");
            if (c == '"') {
                int end = at++;
                if (!build) return "";
                return unescaped == null ? text.substring(start, end) : unescaped.append(text, start, end).toString();
            }
            if (c == '\\') {
                if (unescaped == null) unescaped = new StringBuilder();
                unescaped.append(text, start, at++).append(escaped());
                start = at + 1;
            }
        }
        throw invalid("incomplete string");
    }

    /** Reads the escape sequence at the current position, which is after the backslash, up to its last character. */
    private char escaped() {
        char c = at < text.length() ? text.charAt(at) : 0;
        if (c == 'u') {
            int code = 0;
            for (int i = 0; i < 4; i++) {
                int digit = ++at < text.length() ? Character.digit(text.charAt(at), 16) : -1;
                if (digit < 0 || text.charAt(at) > 'f') throw invalid("expected four hexadecimal digits");
                code = code * 16 + digit;
            }
            return (char) code;
        }
        int place = "\"\\/bfnrt".indexOf(c);
        if (c == 0 || place < 0) throw invalid("unknown escape sequence");
        return "\"\\/\b\f\n\r\t".charAt(place);
    }

    private Number number() {
        int start = at;
        if (text.charAt(at) == '-') at++;
        if (at < text.length() && text.charAt(at) == '0') at++;
        else digits();
        boolean isInteger = true;
        if (at < text.length() && text.charAt(at) == '.') {
            isInteger = false;
            at++;
            digits();
        }
        if (at < text.length() && (text.charAt(at) | 0x20) == 'e') {
            isInteger = false;
            at++;
            if (at < text.length() && (text.charAt(at) == '+' || text.charAt(at) == '-')) at++;
            digits();
        }
        if (!build) return null;
        String digits = text.substring(start, at);
        // 18 digits always fit into a long.
        if (isInteger && digits.length() <= 18) return Long.valueOf(digits);
        BigDecimal number = new BigDecimal(digits);
        return isInteger && number.precision() <= 19 && number.toBigInteger().bitLength() < 64
            ? (Number) number.longValueExact() : number;
    }

    private void digits() {
        int start = at;
        while (at < text.length() && isDigit(text.charAt(at))) at++;
        if (at == start) throw invalid("expected a digit");
    }

    private static boolean isDigit(char c) {
        return c >= '0' && c <= '9';
    }

    private IllegalArgumentException invalid(String reason) {
        return new IllegalArgumentException("Invalid JSON at character " + at + ": " + reason + ".");
    }
}
