package changewell

import (
	"context"
	"testing"
	"time"
)

func TestOneAttemptComesJustBeforeTheConsumerIsSilent(t *testing.T) {
	// With this context, a pause takes no time.
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	for range 100 {
		var f follower
		for f.outage < 6*time.Second {
			f.pause(ctx, &Error{}, "")
		}
		if f.outage > 7*time.Second {
			t.Fatalf("the attempt comes after %v", f.outage)
		}
	}
}
