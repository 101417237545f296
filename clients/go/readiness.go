package changewell

// The rules for probes: see docs/internals/readiness.md.

import (
	"cmp"
	"fmt"
	"time"
)

const (
	readyTimeoutDefault = 2 * time.Minute
	probeFailuresMax    = 3
)

// readiness is a member of a report.
type readiness struct {
	State  string `json:"state"`
	Reason string `json:"reason,omitempty"`
}

// probeState derives the readiness from the results of Options.Ready. It requires Replica.mu.
type probeState struct {
	readiness
	failures  int
	timeout   time.Duration
	deadline  time.Time   // the end of the state "starting"
	timer     *time.Timer // nil before the first probe
	onTimeout func()
}

func newProbeState(timeout time.Duration, onTimeout func()) *probeState {
	timeout = cmp.Or(timeout, readyTimeoutDefault)
	return &probeState{readiness: readiness{State: "starting"}, timeout: timeout, onTimeout: onTimeout}
}

func (p *probeState) startTimeout() {
	p.deadline = time.Now().Add(p.timeout)
	p.timer = time.AfterFunc(p.timeout, p.onTimeout)
}

// record takes the result of a probe, and returns true if the state is new.
func (p *probeState) record(err error, isAfterChange bool) bool {
	before := p.State
	if err == nil {
		p.readiness, p.failures = readiness{State: "ready"}, 0
		p.timer.Stop()
		return p.State != before
	}
	p.failures++
	if p.State == "ready" && isAfterChange {
		p.State = "starting"
		p.startTimeout()
	} else if p.State == "ready" && p.failures >= probeFailuresMax {
		p.State = "unready"
	}
	if p.State != "ready" {
		p.Reason = fmt.Sprintf("%.1000v", err)
	}
	return p.State != before
}

func (p *probeState) current() *readiness {
	result := p.readiness
	hasTimedOut := p.timer != nil && !time.Now().Before(p.deadline)
	if result.State == "starting" && hasTimedOut {
		result.State = "unready"
		result.Reason = cmp.Or(result.Reason, fmt.Sprintf("No result within %v", p.timeout))
	}
	return &result
}

// probedRevision tracks the revision with which a probe has passed.
type probedRevision struct {
	step    int64 // the revision of the last snapshot that concerns the program
	started int64 // the applied revision at the start of the last probe
	passed  int64
}

// startStep takes the revisions of the copy before and after the step.
func (p *probedRevision) startStep(before, revision int64) {
	move := func(probed int64) int64 {
		// After a restore, earlier revisions belong to another history.
		if max(probed, before) >= revision {
			return 0
		}
		// The revisions since the last step have changed nothing for the program.
		if probed >= p.step {
			return max(probed, before)
		}
		return probed
	}
	*p = probedRevision{step: revision, started: move(p.started), passed: move(p.passed)}
}

// isBehind returns true if the program has applied a change since the start of the last probe.
func (p *probedRevision) isBehind(applied int64) bool {
	return p.started < min(p.step, applied)
}

// limit returns the part of an applied revision that a report can confirm.
func (p *probedRevision) limit(applied int64) int64 {
	if p.passed >= p.step {
		return applied
	}
	return min(applied, p.passed)
}
