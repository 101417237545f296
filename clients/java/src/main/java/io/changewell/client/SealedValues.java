package io.changewell.client;

import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.Map;

/** Opens values of the form {@code {"$sealed":JWE}}. No error contains plain text, because programs report errors. */
final class SealedValues {
    private static final String START = "{\"$sealed\":";
    private static final String HEADER = "\"protected\"";

    private SealedValues() {
    }

    /** Returns the JSON text of the plain value. */
    static String open(String text, String collection, String key, Decrypter decrypter) {
        if (!text.startsWith(START)) return text;
        if (decrypter == null) throw refusal(key, "it is sealed. Set a decrypter before you open the replica.", null);
        String jwe = text.substring(START.length(), text.length() - 1);
        Map<String, Object> header = headerOf(jwe);
        // The decryption proves that this header is unchanged.
        if (!collection.equals(header.get("collection")) || !key.equals(header.get("key"))) {
            throw refusal(key, "its value was not sealed for this collection and key.", null);
        }
        String json;
        try {
            json = new String(decrypter.decrypt(jwe), StandardCharsets.UTF_8).strip();
        } catch (Exception error) {
            throw refusal(key, "its value is sealed for other recipients, or was changed.", error);
        }
        try {
            Json.check(json);
        } catch (IllegalArgumentException error) {
            throw refusal(key, "its plain text is not JSON.", null);
        }
        return json;
    }

    /** Returns an empty map if the JWE is damaged, or if the decrypter could find another header in it. */
    private static Map<String, Object> headerOf(String jwe) {
        if (jwe.contains("\\") || jwe.indexOf(HEADER) != jwe.lastIndexOf(HEADER)) return Map.of();
        try {
            if (!(Json.readObject(jwe).get("protected") instanceof String header)) return Map.of();
            return Json.readObject(new String(Base64.getUrlDecoder().decode(header), StandardCharsets.UTF_8));
        } catch (IllegalArgumentException error) {
            return Map.of();
        }
    }

    private static ChangewellException refusal(String key, String reason, Throwable cause) {
        String message = "Cannot open the key " + Json.quote(key) + ": " + reason;
        return new ChangewellException("UNSEAL_FAILED", message, cause);
    }
}
