package changewell

import (
	"fmt"
	"runtime"
)

// loop is a running iteration of Watch. All its fields and methods require Replica.mu.
type loop struct {
	isBusy  bool     // the body has not finished a snapshot that concerns the program
	applied int64    // the revision before that snapshot
	heirOf  *failure // the failure at the start of the loop, which its first success ends
}

// failure describes a panic in the body of a loop. The program then follows no changes until it starts a new loop.
type failure struct {
	applied   int64
	rejection *rejection
}

func (c *consumerState) startLoop() *loop {
	l := &loop{heirOf: c.failure}
	if !c.Manual {
		c.loops[l] = struct{}{}
	}
	return l
}

// holdLoops delays the confirmation of a step until all loops have finished it.
func (c *consumerState) holdLoops(applied int64) {
	for l := range c.loops {
		if !l.isBusy {
			l.isBusy, l.applied = true, applied
		}
	}
}

// finishBody returns true if the report may have changed.
func (c *consumerState) finishBody(l *loop, revision int64) bool {
	isNews := l.isBusy || l.heirOf != nil
	l.isBusy, l.applied = l.isBusy && revision < c.step, revision
	if c.failure == l.heirOf {
		c.failure = nil
	}
	l.heirOf = nil
	return isNews
}

func (c *consumerState) failLoop(l *loop, revision int64, cause any) {
	if c.Manual {
		return
	}
	applied := max(0, revision-1)
	if l.isBusy {
		applied = min(applied, l.applied)
	}
	if c.failure != nil {
		applied = min(applied, c.failure.applied)
	}
	c.failure = &failure{applied, newRejection(revision, fmt.Sprintf("A listener failed: panic: %v", cause))}
}

func (c *consumerState) isBusy() bool {
	for l := range c.loops {
		if l.isBusy {
			return true
		}
	}
	return false
}

// isPanicking reports whether a panic has called the deferred function that runs now. Unlike recover,
// it does not affect the panic, and also works in nested calls.
func isPanicking() bool {
	callers := make([]uintptr, 32)
	for frames := runtime.CallersFrames(callers[:runtime.Callers(0, callers)]); ; {
		frame, hasMore := frames.Next()
		if frame.Function == "runtime.gopanic" {
			return true
		}
		if !hasMore {
			return false
		}
	}
}
