package io.changewell.client;

import java.net.Socket;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.util.Collection;
import java.util.List;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.X509ExtendedTrustManager;
import javax.net.ssl.X509TrustManager;

/**
 * Accepts the certificates of one host whose name Java rejects, such as {@code stack_cw}. HttpClient gets only the IP
 * address of such a host, so this class compares the name (RFC 9525, section 6.3). Java still checks the chain.
 */
final class HostTrustManager extends X509ExtendedTrustManager {
    private static final Integer DNS_NAME = 2;

    private final X509TrustManager authorities;
    private final String host;

    HostTrustManager(X509TrustManager authorities, String host) {
        this.authorities = authorities;
        this.host = host.replaceFirst("\\.$", "");
    }

    @Override
    public void checkServerTrusted(X509Certificate[] chain, String authType) throws CertificateException {
        authorities.checkServerTrusted(chain, authType);
        Collection<List<?>> names = chain[0].getSubjectAlternativeNames();
        if (names != null && names.stream().anyMatch(this::matches)) return;
        throw new CertificateException("The certificate of the node is not valid for " + host + ".");
    }

    private boolean matches(List<?> name) {
        if (!DNS_NAME.equals(name.get(0))) return false;
        String text = (String) name.get(1);
        // A wildcard stands for the first label, and needs at least two more labels.
        return text.equalsIgnoreCase(host) || text.equalsIgnoreCase(host.replaceFirst("^[^.]+(?=\\..+\\.)", "*"));
    }

    @Override
    public void checkServerTrusted(X509Certificate[] chain, String authType, SSLEngine engine)
            throws CertificateException {
        checkServerTrusted(chain, authType);
    }

    @Override
    public void checkServerTrusted(X509Certificate[] chain, String authType, Socket socket)
            throws CertificateException {
        checkServerTrusted(chain, authType);
    }

    @Override
    public void checkClientTrusted(X509Certificate[] chain, String authType) {
        throw new UnsupportedOperationException();
    }

    @Override
    public void checkClientTrusted(X509Certificate[] chain, String authType, SSLEngine engine) {
        throw new UnsupportedOperationException();
    }

    @Override
    public void checkClientTrusted(X509Certificate[] chain, String authType, Socket socket) {
        throw new UnsupportedOperationException();
    }

    @Override
    public X509Certificate[] getAcceptedIssuers() {
        return authorities.getAcceptedIssuers();
    }
}
