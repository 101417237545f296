package changewell

// The transitions of a replica. Only the follower's goroutine replaces held and refusal.

import (
	"cmp"
	"context"
	"fmt"
	"slices"
)

// heldState describes the newest state while Options.Validate rejects it.
type heldState struct {
	rejection *rejection
	tenantID  string
	isReload  bool // the revision of the accepted state may belong to another history
}

// advance handles a state that a node has confirmed.
func (r *Replica) advance(next progress) {
	r.stepMu.Lock()
	defer r.stepMu.Unlock()
	r.locked(func() { next = r.lease.renew(next) })
	current, offered, refusal := r.Snapshot(), next.trial, r.refusal
	if refusal != nil && refusal.Trial == offered.id && refusal.Revision <= next.snapshot.revision {
		offered = current.trial
	} else {
		refusal = nil
	}
	isNew := next.isEdited || next.isReload || next.isTrialChanged && refusal == nil
	if !isNew && !next.isFirst && r.held != nil {
		return
	}
	if next.isFirst {
		defer r.reporter.restart()
	}
	accepted := current.movedTo(next.snapshot)
	if isNew {
		var err error
		if accepted, err = r.firstValid(next.snapshot, offered.withFallbacks(current.trial)); err != nil {
			rejected := newRejection(next.snapshot.revision, err.Error())
			rejected.Trial = offered.id
			if accepted == nil {
				r.hold(next, err, rejected, refusal)
				r.reporter.due.raise()
				return
			}
			r.options.Logger.Warn("changewell: the program rejects a trial", "trial", offered.id, "error", err)
			refusal = cmp.Or(refusal, rejected)
		}
		defer r.saveDue.raise()
	}
	r.update(func() {
		isUrgent := r.held != nil || r.refusal != refusal
		r.publish(accepted)
		r.state, r.problem, r.held, r.refusal = Current, nil, nil, refusal
		if next.noLeader != nil {
			r.setProblem(next.noLeader, nil)
		}
		// A report before the loops and the probe have finished would only delay the confirmation.
		isEarly := r.consumer.isBusy() || r.needsProbe()
		if next.hasWrite && !next.isFirst && (isUrgent || !isEarly) {
			r.reporter.due.raise()
		}
	})
}

// firstValid returns the first state that passes, or nil. The error belongs to the first trial.
func (r *Replica) firstValid(committed *Snapshot, trials []trial) (_ *Snapshot, firstErr error) {
	for _, each := range trials {
		candidate := each.over(committed)
		err := r.validate(candidate)
		if err == nil {
			return candidate, firstErr
		}
		if firstErr == nil {
			firstErr = err
		}
	}
	return nil, firstErr
}

func (r *Replica) validate(candidate *Snapshot) (err error) {
	if r.options.Validate == nil {
		return nil
	}
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("panic: %v", cause)
		}
	}()
	return r.options.Validate(candidate)
}

func (r *Replica) hold(next progress, reason error, rejected, refusal *rejection) {
	candidate := next.snapshot
	held := &heldState{
		rejection: rejected,
		tenantID:  candidate.origin.tenantID,
		isReload:  next.isReload || r.held != nil && r.held.isReload,
	}
	problem := rejectionOf(candidate.revision, reason)
	r.update(func() {
		r.refusal = refusal
		r.setProblem(problem, held)
	})
}

// disconnect forgets a rejected state, because the next connection starts from the accepted one.
func (r *Replica) disconnect(problem *Error) {
	r.update(func() {
		r.lease.loseContact()
		if r.options.ClearOnForbidden && problem.isDenial() && problem.status == 403 {
			r.clear()
		}
		r.setProblem(problem, nil)
	})
}

func (r *Replica) loseTenant(problem *Error) {
	r.update(func() {
		r.clear()
		r.state = Gone
		r.setProblem(problem, nil)
	})
}

// setProblem, clear and publish require mu.
func (r *Replica) setProblem(problem *Error, held *heldState) {
	r.problem, r.held = problem, held
	if r.state == Current {
		r.state = Stale
	}
}

func (r *Replica) clear() {
	r.publish(&Snapshot{})
	r.refusal = nil
	r.saveDue.raise()
}

func (r *Replica) publish(next *Snapshot) {
	previous := r.snapshot.Swap(next)
	r.consumer.trials = r.consumer.trials.with(next.revision, next.trial.id)
	if r.state == starting {
		r.consumer.startStep(0, next.revision)
		return
	}
	changes := next.Changes(previous)
	if len(changes) > 0 {
		r.steps++
	}
	if slices.ContainsFunc(changes, r.consumer.uses) {
		r.consumer.startStep(previous.revision, next.revision)
	}
}

// nextReport returns nil while no node is connected.
func (r *Replica) nextReport() *report {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.consumer.Disabled || r.state != Current && r.held == nil {
		return nil
	}
	result := r.consumer.report(r.Snapshot().revision)
	result.Inherit, result.tenantID = r.options.Inherit, r.Snapshot().origin.tenantID
	result.Job = r.options.Job
	if r.probe != nil {
		result.Readiness = r.probe.current()
	}
	if r.refusal != nil && (result.Rejected == nil || result.Rejected.Revision < r.refusal.Revision) {
		result.Rejected = r.refusal
	}
	if left := r.lease.rejection; left != nil && (result.Rejected == nil || result.Rejected.Revision <= left.Revision) {
		result.Rejected = left
	}
	if r.held != nil {
		result.Rejected, result.tenantID = r.held.rejection, r.held.tenantID
		if r.held.isReload {
			result.Revision, result.Trial = 0, ""
		}
	}
	return result
}

// update runs change with mu unless the replica is closed, and wakes all waiters.
func (r *Replica) update(change func()) {
	r.mu.Lock()
	if r.state != Closed {
		change()
		r.probeDue.raise()
		close(r.changed)
		r.changed = make(chan struct{})
	}
	r.updates++
	number, state, problem := r.updates, r.state, r.problem
	r.mu.Unlock()
	// A handler of the logger may call Status.
	r.log.observe(number, state, problem)
}

// waitUntil calls condition with mu after each update.
func (r *Replica) waitUntil(ctx context.Context, condition func() bool) error {
	for {
		r.mu.Lock()
		isMet, state, changed := condition(), r.state, r.changed
		r.mu.Unlock()
		if isMet {
			return nil
		}
		if state == Closed {
			return closedError()
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
