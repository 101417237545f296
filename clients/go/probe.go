package changewell

// The goroutine that calls Options.Ready.

import (
	"context"
	"errors"
	"fmt"
	"time"
)

const (
	probeTimeout    = 5 * time.Second
	readyProbeGap   = 2 * time.Second
	failingProbeGap = time.Second
)

var errProbeTimeout = errors.New("no result within 5 seconds")

func (r *Replica) keepProbing(ctx context.Context) {
	r.locked(r.probe.startTimeout)
	defer r.locked(func() { r.probe.timer.Stop() })
	for ctx.Err() == nil {
		r.runProbe(ctx)
		r.waitForNextProbe(ctx)
	}
}

// runProbe returns only after Options.Ready or ctx has ended, so that calls do not overlap.
func (r *Replica) runProbe(ctx context.Context) {
	var isAfterChange bool
	r.locked(func() {
		isAfterChange = r.needsProbe()
		r.consumer.probed.started = r.consumer.applied(r.Snapshot().revision)
	})
	limited, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	result := make(chan error, 1)
	go func() { result <- callProbe(limited, r.options.Ready) }()
	for isLate := false; ; isLate = true {
		select {
		case <-ctx.Done():
			return
		case <-time.After(probeTimeout):
			r.recordProbe(errProbeTimeout, isAfterChange && !isLate)
		case err := <-result:
			if limited.Err() != nil {
				err = errProbeTimeout
			}
			if !isLate {
				r.recordProbe(err, isAfterChange)
			}
			return
		}
	}
}

func callProbe(ctx context.Context, ready func(context.Context) error) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("panic: %v", cause)
		}
	}()
	if err := ready(ctx); err != nil {
		// The method Error belongs to the program, so it must not run with Replica.mu.
		return errors.New(err.Error())
	}
	return nil
}

func (r *Replica) recordProbe(err error, isAfterChange bool) {
	defer r.leaveExpiredTrial()
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil {
		r.consumer.probed.passed = r.consumer.probed.started
	}
	isNewState := r.probe.record(err, isAfterChange)
	hasRecovered := r.lease.checkRecovery(r.probe.current().State, r.consumer.report(r.Snapshot().revision).Revision)
	if isNewState || isAfterChange || hasRecovered {
		r.reporter.due.raise()
	}
}

func (r *Replica) waitForNextProbe(ctx context.Context) {
	gap := failingProbeGap
	r.locked(func() {
		if r.probe.State == "ready" {
			gap = readyProbeGap
		}
	})
	pause, cancel := context.WithTimeout(ctx, gap)
	defer cancel()
	for isDue := false; !isDue && r.probeDue.wait(pause, gap); {
		r.locked(func() { isDue = r.needsProbe() })
	}
}

// needsProbe returns true if an applied change waits for the start of a probe, which then causes a report. It requires mu.
func (r *Replica) needsProbe() bool {
	return r.probe != nil && r.consumer.probed.isBehind(r.consumer.applied(r.Snapshot().revision))
}

func (r *Replica) locked(task func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	task()
}
