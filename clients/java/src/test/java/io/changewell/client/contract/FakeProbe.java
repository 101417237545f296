package io.changewell.client.contract;

import java.io.IOException;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;

/** A probe whose answers the suite sets. */
final class FakeProbe implements Callable<Boolean> {
    private Deque<String> answers;
    private CompletableFuture<Void> replaced = new CompletableFuture<>();
    private int calls;

    FakeProbe(String[] first) {
        answer(first);
    }

    synchronized int answer(String[] next) {
        answers = new ArrayDeque<>(List.of(next));
        replaced.complete(null);
        replaced = new CompletableFuture<>();
        return calls;
    }

    synchronized int calls() {
        return calls;
    }

    @Override
    public Boolean call() throws IOException, InterruptedException {
        String answer;
        CompletableFuture<Void> resumed;
        synchronized (this) {
            calls++;
            answer = answers.size() > 1 ? answers.poll() : answers.peek();
            resumed = replaced;
        }
        if (answer.equals("throw")) throw new IOException("cannot reach the database");
        if (answer.equals("garble")) throw new IOException("cannot parse \ud83d");
        if (answer.equals("slow")) Thread.sleep(1000);
        if (answer.equals("hang")) resumed.join();
        return !answer.equals("false");
    }
}
