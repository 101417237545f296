package io.changewell.client;

import java.io.ByteArrayOutputStream;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.PrivateKey;
import java.security.spec.InvalidKeySpecException;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.Arrays;
import java.util.Base64;
import java.util.HexFormat;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Reads private keys from PEM. Java knows only PKCS #8 (RFC 5208), so the other formats get its envelope. */
final class PrivateKeys {
    private static final Pattern KEY =
        Pattern.compile("-----BEGIN (RSA |EC |)PRIVATE KEY-----([A-Za-z0-9+/=\\s]+)-----END \\1PRIVATE KEY-----");
    private static final int SEQUENCE = 0x30;
    private static final int OCTET_STRING = 0x04;
    private static final int CURVE = 0xa0;
    private static final byte[] VERSION = {2, 1, 0};
    /** The object identifier rsaEncryption, and NULL as its parameters. */
    private static final byte[] RSA = HexFormat.of().parseHex("06092a864886f70d0101010500");
    /** The object identifier id-ecPublicKey. */
    private static final byte[] EC = HexFormat.of().parseHex("06072a8648ce3d0201");

    private PrivateKeys() {}

    /** @param file the source of the text, for errors */
    static PrivateKey read(String pem, Path file) throws GeneralSecurityException {
        Matcher found = KEY.matcher(pem);
        if (!found.find()) throw new IllegalArgumentException(file + " contains no PEM key without a passphrase.");
        byte[] key = Base64.getMimeDecoder().decode(found.group(2));
        if (!found.group(1).isEmpty()) {
            byte[] algorithm = found.group(1).equals("RSA ") ? der(SEQUENCE, RSA) : der(SEQUENCE, EC, curveOf(key));
            key = der(SEQUENCE, VERSION, algorithm, der(OCTET_STRING, key));
        }
        for (String algorithm : List.of("EC", "RSA", "EdDSA")) {
            try {
                return KeyFactory.getInstance(algorithm).generatePrivate(new PKCS8EncodedKeySpec(key));
            } catch (InvalidKeySpecException otherAlgorithm) {
                // Try the next one.
            }
        }
        throw new IllegalArgumentException(file + " has a damaged or unsupported key. Use an EC, RSA or Ed25519 key.");
    }

    /** Returns the parameters of an ECPrivateKey (RFC 5915), or no bytes if it is damaged. */
    private static byte[] curveOf(byte[] key) {
        if (key.length < 2) return new byte[0];
        // Only the outer sequence and the last member can have a length of more than one byte.
        int at = key[1] < 0 ? 2 + (key[1] & 0x7f) : 2;
        for (; at + 1 < key.length && key[at + 1] >= 0; at += 2 + key[at + 1]) {
            if ((key[at] & 0xff) == CURVE) return Arrays.copyOfRange(key, at + 2, at + 2 + key[at + 1]);
        }
        return new byte[0];
    }

    /** Encodes an element of less than 64 KiB. */
    private static byte[] der(int tag, byte[]... parts) {
        int length = Arrays.stream(parts).mapToInt(part -> part.length).sum();
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        out.write(tag);
        if (length > 0x7f) out.write(length > 0xff ? 0x82 : 0x81);
        if (length > 0xff) out.write(length >> 8);
        out.write(length);
        for (byte[] part : parts) out.writeBytes(part);
        return out.toByteArray();
    }
}
