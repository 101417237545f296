package io.changewell.client;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.net.http.HttpClient;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.Certificate;
import java.security.cert.CertificateFactory;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import javax.net.ssl.KeyManager;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManager;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509TrustManager;

/** Creates the HTTP client with the configured PEM files. Renewed files are used from the next request on. */
final class Tls {
    /** @param host empty unless the host needs a {@link HostTrustManager} */
    private record Use(String host, String mark, Duration connectMax) {}

    /** All clients without PEM files share the threads of these HttpClients. */
    private static final Map<Use, HttpClient> SHARED = new HashMap<>();

    private final Path ca;
    private final Path certificate;
    private final Path key;
    private boolean canShare = true;
    /** The content of the files from which the clients were created. */
    private List<String> files = List.of();
    private final Map<Use, HttpClient> clients = new HashMap<>();

    /** Each path can be null. */
    Tls(Path ca, Path certificate, Path key) {
        this.ca = ca;
        this.certificate = certificate;
        this.key = key;
    }

    /** Returns an object with its own connections. Only a new HttpClient is certain to open a new one. */
    Tls separate() {
        Tls separate = new Tls(ca, certificate, key);
        separate.canShare = false;
        return separate;
    }

    private static HttpClient build(SSLContext context, Use use) {
        // With HTTP/2, a dead connection would also be used for the next requests.
        return HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).connectTimeout(use.connectMax())
            .sslContext(use.mark() == null ? context : new MarkedContext(context, use.mark())).build();
    }

    private static synchronized HttpClient shared(Use use) throws GeneralSecurityException {
        if (!SHARED.containsKey(use)) SHARED.put(use, build(SSLContext.getDefault(), use));
        return SHARED.get(use);
    }

    /**
     * Throws ChangewellException if a file is missing or invalid.
     *
     * @param mark see {@link MarkedContext}; can be null
     */
    synchronized HttpClient client(Node node, String mark, Duration connectMax) {
        boolean isSecure = node.scheme().equals("https");
        String host = isSecure && !node.isValidInUri() ? node.host() : "";
        Use use = new Use(host, isSecure ? mark : null, connectMax);
        try {
            if (ca == null && certificate == null && host.isEmpty()) {
                if (canShare) return shared(use);
                if (!clients.containsKey(use)) clients.put(use, build(SSLContext.getDefault(), use));
                return clients.get(use);
            }
            List<String> current = new ArrayList<>();
            for (Path file : new Path[] {ca, certificate, key}) current.add(file == null ? "" : Files.readString(file));
            if (!current.equals(files)) clients.clear();
            files = current;
            if (!clients.containsKey(use)) {
                X509TrustManager trust = trustManager(current.get(0));
                if (!host.isEmpty()) trust = new HostTrustManager(trust, host);
                SSLContext context = SSLContext.getInstance("TLS");
                context.init(keyManagers(current.get(1), current.get(2)), new TrustManager[] {trust}, null);
                clients.put(use, build(context, use));
            }
            return clients.get(use);
        } catch (IOException | GeneralSecurityException | IllegalArgumentException error) {
            throw new ChangewellException("INVALID_CERTIFICATE",
                "The certificates or the private key cannot be used: " + error, error);
        }
    }

    private X509TrustManager trustManager(String pem) throws GeneralSecurityException, IOException {
        // Null selects the CAs of Java.
        KeyStore store = null;
        if (ca != null) {
            store = emptyStore();
            for (Certificate each : certificates(pem, ca)) store.setCertificateEntry("ca-" + store.size(), each);
        }
        TrustManagerFactory factory = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
        factory.init(store);
        return (X509TrustManager) factory.getTrustManagers()[0];
    }

    /** Returns null if there is no client certificate. */
    private KeyManager[] keyManagers(String certificatePem, String keyPem)
            throws GeneralSecurityException, IOException {
        if (certificate == null) return null;
        KeyStore store = emptyStore();
        store.setKeyEntry("client", PrivateKeys.read(keyPem, key), new char[0],
            certificates(certificatePem, certificate).toArray(Certificate[]::new));
        KeyManagerFactory factory = KeyManagerFactory.getInstance(KeyManagerFactory.getDefaultAlgorithm());
        factory.init(store, new char[0]);
        return factory.getKeyManagers();
    }

    private static KeyStore emptyStore() throws GeneralSecurityException, IOException {
        KeyStore store = KeyStore.getInstance("PKCS12");
        store.load(null, null);
        return store;
    }

    private static List<Certificate> certificates(String pem, Path file) throws GeneralSecurityException {
        CertificateFactory factory = CertificateFactory.getInstance("X.509");
        List<Certificate> all = List.copyOf(factory.generateCertificates(new ByteArrayInputStream(pem.getBytes())));
        if (all.isEmpty()) throw new IllegalArgumentException(file + " contains no certificate.");
        return all;
    }
}
