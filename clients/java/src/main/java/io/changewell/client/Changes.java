package io.changewell.client;

import java.util.Objects;
import java.util.concurrent.Flow;

/** Sends the steps of a replica to one subscriber. Follows the rules of Reactive Streams 1.0.4. */
final class Changes implements Flow.Subscription {
    /** If more steps wait for a slow subscriber, the newest ones are merged. */
    static final int WAITING_MAX = 100;

    private final LiveCopy live;
    private final Mailbox<Step> mailbox;
    private volatile IllegalArgumentException invalidRequest;
    private volatile boolean hasEnded;

    private Changes(LiveCopy live, Flow.Subscriber<? super Step> subscriber) {
        Objects.requireNonNull(subscriber);
        this.live = live;
        mailbox = new Mailbox<>(WAITING_MAX, Step::merge, step -> deliver(subscriber, step), () -> {
            if (invalidRequest == null) subscriber.onComplete();
            else subscriber.onError(invalidRequest);
        });
    }

    private void deliver(Flow.Subscriber<? super Step> subscriber, Step step) {
        try {
            live.deliver(mailbox, step, subscriber::onNext);
        } catch (Throwable error) {
            unsubscribe(true);
            mailbox.cancel();
            throw error;
        }
    }

    private void unsubscribe(boolean hasFailed) {
        hasEnded = true;
        live.unsubscribeFromSteps(mailbox, hasFailed);
    }

    static Flow.Publisher<Step> of(LiveCopy live) {
        return subscriber -> {
            Changes changes = new Changes(live, subscriber);
            subscriber.onSubscribe(changes);
            live.subscribeToSteps(changes.mailbox);
            // A subscription can end in `onSubscribe`, and must not delay confirmations.
            if (changes.hasEnded) changes.unsubscribe(false);
        };
    }

    @Override
    public void request(long count) {
        if (count > 0) {
            mailbox.request(count);
            return;
        }
        invalidRequest = new IllegalArgumentException("The number of requested items must be positive (rule 3.9).");
        unsubscribe(false);
        mailbox.end();
    }

    @Override
    public void cancel() {
        unsubscribe(false);
        mailbox.cancel();
    }
}
