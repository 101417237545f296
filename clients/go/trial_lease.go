package changewell

// A replica leaves a trial that fails while no node can withdraw it: see docs/internals/trial-protocol.md.

import "time"

const (
	lostTimeout = 10 * time.Second
	// A stream that has ended in silence was lost since its first missing heartbeat.
	silentTimeout   = heartbeatDefault + lostTimeout
	recoveryTimeout = 30 * time.Second
	cutOffReason    = "The instance was not ready and reached no node. It has recovered without the trial."
)

// trialLease requires Replica.mu.
type trialLease struct {
	contactAt  time.Time // zero after the loss of the stream
	expiresAt  time.Time // zero while there is a stream
	left       trialMark // the trial that the program does not get; zero if there is none
	leftAt     time.Time
	isReleased bool       // the program is also unready without this trial
	rejection  *rejection // this trial has proved to be the cause
}

// renew takes each state from a node, and returns it with the trial that the program may get.
func (l *trialLease) renew(next progress) progress {
	l.contactAt, l.expiresAt = time.Now(), time.Time{}
	if l.left.id == "" {
		return next
	}
	if l.left.id == next.trial.id && l.left.revision <= next.snapshot.revision && !l.isReleased {
		next.trial, next.isTrialChanged = trial{}, false
		return next
	}
	*l = trialLease{contactAt: l.contactAt}
	next.isTrialChanged, next.hasWrite = true, true
	return next
}

func (l *trialLease) loseContact() {
	if !l.contactAt.IsZero() {
		l.expiresAt = time.Now().Add(min(lostTimeout, silentTimeout-time.Since(l.contactAt)))
		l.contactAt = time.Time{}
	}
}

// expire returns true at most once in each outage.
func (l *trialLease) expire() bool {
	if l.expiresAt.IsZero() || time.Now().Before(l.expiresAt) {
		return false
	}
	l.expiresAt = time.Time{}
	return true
}

// leave keeps a rejection by the program itself, which the next step ends and no node may have received.
func (l *trialLease) leave(tried trialMark, own *rejection) {
	l.left, l.leftAt = tried, time.Now()
	if own != nil && own.Trial == tried.id {
		l.rejection = &rejection{Revision: tried.revision, Reason: own.Reason, Trial: tried.id}
	}
}

// checkRecovery returns true if the rejection is new.
func (l *trialLease) checkRecovery(state string, confirmed int64) bool {
	if l.left.id == "" || l.isReleased || l.rejection != nil {
		return false
	}
	if state == "ready" && confirmed >= l.left.revision {
		l.rejection = &rejection{Revision: l.left.revision, Reason: cutOffReason, Trial: l.left.id, CutOff: true}
	}
	l.isReleased = state == "unready" && time.Since(l.leftAt) >= recoveryTimeout
	return l.rejection != nil
}

// leaveExpiredTrial returns to the committed values if the program is unready and reaches no node.
func (r *Replica) leaveExpiredTrial() {
	if !r.stepMu.TryLock() {
		return
	}
	defer r.stepMu.Unlock()
	tried, isDue := r.Snapshot(), false
	r.locked(func() { isDue = tried.trial.id != "" && r.probe.current().State == "unready" && r.lease.expire() })
	if !isDue || r.validate(tried.committed) != nil {
		return
	}
	r.options.Logger.Warn("changewell: leaving a trial, because the program is not ready and no node responds",
		"trial", tried.trial.id)
	r.update(func() {
		// The follower can have cleared the copy.
		if r.Snapshot() != tried {
			return
		}
		r.lease.leave(trialMark{tried.revision, tried.trial.id}, r.consumer.report(tried.revision).Rejected)
		// No report may confirm this trial any longer.
		r.consumer.trials = nil
		r.publish(tried.committed)
	})
}
