package changewell

import (
	"testing"
	"time"
)

func TestPausesGrowWithTheOutage(t *testing.T) {
	for outage, want := range map[time.Duration]time.Duration{
		0: time.Second, 10 * time.Second: 2500 * time.Millisecond, time.Minute: 15 * time.Second, time.Hour: retryMax,
	} {
		if got := pauseLimit(outage, &Error{}); got != want {
			t.Errorf("after %v: got %v, want %v", outage, got, want)
		}
	}
}
