package io.changewell.client;

/** Decrypts a sealed value with a private key, for example with Nimbus JOSE + JWT. */
@FunctionalInterface
public interface Decrypter {
    /**
     * Decrypts one value.
     *
     * @param jwe a JSON Web Encryption in the general JSON form (RFC 7516)
     * @return the plain text
     * @throws Exception if the key does not fit, or if the JWE was changed
     */
    byte[] decrypt(String jwe) throws Exception;
}
