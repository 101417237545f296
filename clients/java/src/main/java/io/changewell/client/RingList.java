package io.changewell.client;

import java.math.BigDecimal;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** A list such as {@code canary=5,early=25}. All libraries pick the same ring: see clients/contract/rings.json. */
final class RingList {
    /** The number of positions that a host can have. A percentage has at most two decimals. */
    private static final int POSITIONS = 10_000;
    private static final Pattern ITEM =
        Pattern.compile(" *([^/= ](?:[^/=]*[^/= ])?) *= *(\\d{1,3}(?:\\.\\d{1,2})?) *");

    /** A ring has the hosts below its position that no earlier ring has. */
    private final Map<String, Integer> ends = new LinkedHashMap<>();

    /** Throws IllegalArgumentException if the list is invalid. */
    RingList(String list) {
        int previous = -1;
        for (String item : list.split(",", -1)) {
            Matcher parts = ITEM.matcher(item);
            if (!parts.matches()) {
                throw new IllegalArgumentException(Json.quote(item) + " is not a ring with a percentage. "
                    + "Write a list such as canary=5,early=25, without the name of the parent.");
            }
            String subject = "The ring " + Json.quote(parts.group(1));
            int end = new BigDecimal(parts.group(2)).movePointRight(2).intValueExact();
            if (end > POSITIONS) throw new IllegalArgumentException(subject + " has more than 100 percent.");
            if (ends.put(parts.group(1), end) != null) {
                throw new IllegalArgumentException(subject + " is listed twice.");
            }
            if (end <= previous) {
                throw new IllegalArgumentException(
                    subject + " needs a higher percentage, because a percentage includes the rings before it.");
            }
            previous = end;
        }
    }

    Set<String> names() {
        return ends.keySet();
    }

    /** Returns the ring of a host, or null for the parent. */
    String pick(String host) {
        int position = Integer.remainderUnsigned(ByteBuffer.wrap(sha256(host)).getInt(), POSITIONS);
        return names().stream().filter(name -> position < ends.get(name)).findFirst().orElse(null);
    }

    private static byte[] sha256(String text) {
        try {
            return MessageDigest.getInstance("SHA-256").digest(text.getBytes(StandardCharsets.UTF_8));
        } catch (NoSuchAlgorithmException error) {
            throw new AssertionError("Each Java platform has SHA-256.", error);
        }
    }
}
