package io.changewell.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Flow;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class ChangesTest {
    private final LiveCopy live = new LiveCopy("acme", null, null, null);
    private final Subscriber subscriber = new Subscriber();

    /** Records all signals. */
    private static final class Subscriber implements Flow.Subscriber<Step> {
        final BlockingQueue<Object> signals = new LinkedBlockingQueue<>();
        Flow.Subscription subscription;

        @Override
        public void onSubscribe(Flow.Subscription newSubscription) {
            subscription = newSubscription;
        }

        @Override
        public void onNext(Step step) {
            signals.add(step);
        }

        @Override
        public void onError(Throwable error) {
            signals.add(error);
        }

        @Override
        public void onComplete() {
            signals.add("complete");
        }

        Object next() throws InterruptedException {
            return signals.poll(30, TimeUnit.SECONDS);
        }
    }

    private void put(long revision, String key) {
        Edit put = new Edit.Put("s", key, new Row(Long.toString(revision), revision, 0));
        live.publish(live.view().copy.apply(List.of(put), revision), false);
    }

    @Test
    void sendsOnlyRequestedStepsAndCompletesWhenTheReplicaIsClosed() throws InterruptedException {
        Changes.of(live).subscribe(subscriber);
        put(1, "a");
        put(2, "b");
        subscriber.subscription.request(1);
        assertEquals(new Step(1, List.of(new Change("s", "a", "1", null))), subscriber.next());
        subscriber.subscription.request(5);
        assertEquals(new Step(2, List.of(new Change("s", "b", "2", null))), subscriber.next());
        live.close();
        assertEquals("complete", subscriber.next());
        Changes.of(live).subscribe(subscriber);
        assertEquals("complete", subscriber.next());
        assertTrue(subscriber.signals.isEmpty());
    }

    @Test
    void mergesTheStepsThatASlowSubscriberHasNotRequested() throws InterruptedException {
        Changes.of(live).subscribe(subscriber);
        for (int i = 1; i <= 1000; i++) put(i, "a");
        subscriber.subscription.request(Long.MAX_VALUE);
        List<Step> steps = new ArrayList<>();
        do steps.add((Step) subscriber.next());
        while (steps.get(steps.size() - 1).revision() < 1000);
        assertEquals(Changes.WAITING_MAX, steps.size());
        assertEquals(List.of(new Change("s", "a", "1000", "99")), steps.get(99).changes());
    }

    @Test
    void reportsAnInvalidRequestAsAnError() throws InterruptedException {
        Changes.of(live).subscribe(subscriber);
        subscriber.subscription.request(0);
        assertEquals(IllegalArgumentException.class, subscriber.next().getClass());
    }

    @Test
    void sendsNothingAfterTheSubscriptionIsCancelled() throws InterruptedException {
        Changes.of(live).subscribe(subscriber);
        subscriber.subscription.request(10);
        subscriber.subscription.cancel();
        put(1, "a");
        Subscriber other = new Subscriber();
        Changes.of(live).subscribe(other);
        live.close();
        assertEquals("complete", other.next());
        assertTrue(subscriber.signals.isEmpty());
    }
}
