package io.changewell.client;

import java.nio.file.Files;
import java.nio.file.Path;
import java.security.PrivateKey;
import java.security.Signature;
import java.util.Base64;

/** Prints a signature of the empty text for each key file, or the error. */
class Signer {
    public static void main(String[] files) throws Exception {
        for (String file : files) {
            try {
                PrivateKey key = PrivateKeys.read(Files.readString(Path.of(file)), Path.of(file));
                Signature signature = Signature.getInstance("SHA256with" + key.getAlgorithm().replace("EC", "ECDSA"));
                signature.initSign(key);
                System.out.println(Base64.getEncoder().encodeToString(signature.sign()));
            } catch (IllegalArgumentException error) {
                System.out.println(error.getMessage());
            }
        }
    }
}
