package io.changewell.client;

import java.net.http.HttpRequest.BodyPublisher;
import java.net.http.HttpRequest.BodyPublishers;
import java.nio.ByteBuffer;
import java.util.concurrent.Flow;
import java.util.function.Supplier;

/**
 * The body of a write. HttpClient asks for a body only when the connection is open, and has no other way to report this
 * moment. Before it, no node can apply the write.
 *
 * @param bytes called directly before the body is sent; fewer bytes than {@code contentLength} abort the request
 */
record LateBody(long contentLength, Supplier<byte[]> bytes) implements BodyPublisher {
    @Override
    public void subscribe(Flow.Subscriber<? super ByteBuffer> subscriber) {
        BodyPublishers.ofByteArray(bytes.get()).subscribe(subscriber);
    }
}
