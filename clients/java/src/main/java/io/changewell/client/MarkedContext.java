package io.changewell.client;

import java.nio.ByteBuffer;
import java.security.SecureRandom;
import javax.net.ssl.KeyManager;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLContextSpi;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLEngineResult;
import javax.net.ssl.SSLException;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLServerSocketFactory;
import javax.net.ssl.SSLSession;
import javax.net.ssl.SSLSessionContext;
import javax.net.ssl.SSLSocketFactory;
import javax.net.ssl.TrustManager;

/**
 * Marks connections with an application protocol (ALPN). In a rush of replicas, a node serves other callers first.
 * HttpClient drops the protocols from its parameters, so only the engine can add them. All other calls pass through.
 */
final class MarkedContext extends SSLContext {
    MarkedContext(SSLContext context, String mark) {
        super(new Spi(context, mark), context.getProvider(), context.getProtocol());
    }

    private static final class Spi extends SSLContextSpi {
        private final SSLContext inner;
        private final String mark;

        Spi(SSLContext inner, String mark) {
            this.inner = inner;
            this.mark = mark;
        }

        @Override protected SSLEngine engineCreateSSLEngine(String host, int port) {
            return new Engine(inner.createSSLEngine(host, port), mark);
        }
        @Override protected SSLEngine engineCreateSSLEngine() { return new Engine(inner.createSSLEngine(), mark); }
        @Override protected void engineInit(KeyManager[] keys, TrustManager[] trust, SecureRandom random) {
            throw new UnsupportedOperationException("The context is already initialized.");
        }
        @Override protected SSLSocketFactory engineGetSocketFactory() { return inner.getSocketFactory(); }
        @Override protected SSLServerSocketFactory engineGetServerSocketFactory() {
            return inner.getServerSocketFactory();
        }
        @Override protected SSLSessionContext engineGetServerSessionContext() {
            return inner.getServerSessionContext();
        }
        @Override protected SSLSessionContext engineGetClientSessionContext() {
            return inner.getClientSessionContext();
        }
        @Override protected SSLParameters engineGetDefaultSSLParameters() { return inner.getDefaultSSLParameters(); }
        @Override protected SSLParameters engineGetSupportedSSLParameters() {
            return inner.getSupportedSSLParameters();
        }
    }

    private static final class Engine extends SSLEngine {
        private final SSLEngine inner;
        private final String mark;

        Engine(SSLEngine inner, String mark) {
            super(inner.getPeerHost(), inner.getPeerPort());
            this.mark = mark;
            this.inner = inner;
        }

        @Override public void setSSLParameters(SSLParameters parameters) {
            parameters.setApplicationProtocols(new String[] {"http/1.1", mark});
            inner.setSSLParameters(parameters);
        }

        @Override public SSLEngineResult wrap(ByteBuffer[] from, int at, int count, ByteBuffer to) throws SSLException {
            return inner.wrap(from, at, count, to);
        }
        @Override public SSLEngineResult unwrap(ByteBuffer from, ByteBuffer[] to, int at, int count)
                throws SSLException {
            return inner.unwrap(from, to, at, count);
        }
        @Override public SSLParameters getSSLParameters() { return inner.getSSLParameters(); }
        @Override public String getApplicationProtocol() { return inner.getApplicationProtocol(); }
        @Override public Runnable getDelegatedTask() { return inner.getDelegatedTask(); }
        @Override public void beginHandshake() throws SSLException { inner.beginHandshake(); }
        @Override public SSLEngineResult.HandshakeStatus getHandshakeStatus() { return inner.getHandshakeStatus(); }
        @Override public SSLSession getHandshakeSession() { return inner.getHandshakeSession(); }
        @Override public SSLSession getSession() { return inner.getSession(); }
        @Override public void closeInbound() throws SSLException { inner.closeInbound(); }
        @Override public boolean isInboundDone() { return inner.isInboundDone(); }
        @Override public void closeOutbound() { inner.closeOutbound(); }
        @Override public boolean isOutboundDone() { return inner.isOutboundDone(); }
        @Override public String[] getSupportedCipherSuites() { return inner.getSupportedCipherSuites(); }
        @Override public String[] getEnabledCipherSuites() { return inner.getEnabledCipherSuites(); }
        @Override public void setEnabledCipherSuites(String[] suites) { inner.setEnabledCipherSuites(suites); }
        @Override public String[] getSupportedProtocols() { return inner.getSupportedProtocols(); }
        @Override public String[] getEnabledProtocols() { return inner.getEnabledProtocols(); }
        @Override public void setEnabledProtocols(String[] protocols) { inner.setEnabledProtocols(protocols); }
        @Override public boolean getUseClientMode() { return inner.getUseClientMode(); }
        @Override public void setUseClientMode(boolean isOn) { inner.setUseClientMode(isOn); }
        @Override public boolean getNeedClientAuth() { return inner.getNeedClientAuth(); }
        @Override public void setNeedClientAuth(boolean isOn) { inner.setNeedClientAuth(isOn); }
        @Override public boolean getWantClientAuth() { return inner.getWantClientAuth(); }
        @Override public void setWantClientAuth(boolean isOn) { inner.setWantClientAuth(isOn); }
        @Override public boolean getEnableSessionCreation() { return inner.getEnableSessionCreation(); }
        @Override public void setEnableSessionCreation(boolean isOn) { inner.setEnableSessionCreation(isOn); }
    }
}
