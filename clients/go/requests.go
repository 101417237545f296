package changewell

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"
)

const (
	countTimeout = time.Second // a confirmation waits for the counters
	counterMax   = 1<<53 - 1
)

// RequestCounts has the requests that a program has served since its start, without probes
// and scrapes. The counters only rise.
type RequestCounts struct {
	Total   int64 `json:"total"`
	Failed  int64 `json:"failed"`  // those with a status from 500
	Refused int64 `json:"refused"` // those with a status from 400 to 499
	Slow    int64 `json:"slow"`    // those that took over a second
}

// requestReader calls Options.Requests. Only the goroutine of the reporter uses it.
type requestReader struct {
	count     func() (RequestCounts, bool)
	logger    *slog.Logger
	running   chan countResult // nil unless a call has outlasted its report
	hasWarned bool
}

type countResult struct {
	counts *RequestCounts
	err    error
}

// read returns nil if the counters are unknown.
func (r *requestReader) read(ctx context.Context) *RequestCounts {
	// The late result of an earlier call is out of date.
	if r.count == nil || r.running != nil && len(r.running) == 0 {
		return nil
	}
	running := make(chan countResult, 1)
	r.running = running
	go func() { running <- callCount(r.count) }()
	var result countResult
	select {
	case result = <-running:
		r.running = nil
	case <-time.After(countTimeout):
		result.err = errors.New("no result within 1 second")
	case <-ctx.Done():
	}
	if result.err != nil && !r.hasWarned {
		r.hasWarned = true
		r.logger.Warn("changewell: Options.Requests has failed, so rollouts cannot judge this instance by its requests. "+
			"Return the counters from memory, or false if they are unknown.", "error", result.err)
	}
	return result.counts
}

func callCount(count func() (RequestCounts, bool)) (result countResult) {
	defer func() {
		if cause := recover(); cause != nil {
			result.err = fmt.Errorf("panic: %v", cause)
		}
	}()
	c, isKnown := count()
	if !isKnown {
		return countResult{}
	}
	if min(c.Total, c.Failed, c.Refused, c.Slow) < 0 || max(c.Total, c.Failed, c.Refused, c.Slow) > counterMax {
		return countResult{err: fmt.Errorf("each counter must be from 0 to 2^53-1, but they are %+v", c)}
	}
	// A program reads its counters at different moments.
	c.Failed, c.Refused, c.Slow = min(c.Failed, c.Total), min(c.Refused, c.Total), min(c.Slow, c.Total)
	return countResult{counts: &c}
}
