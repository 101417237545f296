package io.changewell.client.contract;

import io.changewell.client.RequestCounts;
import java.io.IOException;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;

/** Counters that the suite sets. */
final class FakeRequests implements Callable<RequestCounts> {
    volatile String answer;

    @Override
    public RequestCounts call() throws IOException {
        String current = answer;
        if (current.equals("unknown")) return null;
        if (current.equals("throw")) throw new IOException("cannot read the counters");
        if (current.equals("hang")) new CompletableFuture<>().join();
        long n = Long.parseLong(current);
        return new RequestCounts(10 * n, n, 2 * n, 3 * n);
    }
}
