package changewell

// The rules for trials: see docs/internals/trial-protocol.md.

import "slices"

const trialMarksMax = 64

// trial is the difference that running rollouts would make to the copy. The zero value is no trial.
type trial struct {
	id      string
	changes []feedLine
}

func (t trial) equals(other trial) bool {
	return t.id == other.id && slices.Equal(t.changes, other.changes)
}

// over returns the state that the program sees.
func (t trial) over(committed *Snapshot) *Snapshot {
	if t.id == "" {
		return committed
	}
	result := newDraft(committed)
	for _, change := range t.changes {
		// The committed data can be newer than the trial, and a deletion must not create a collection.
		if change.Type != "delete" || committed.tables[change.Collection] != nil {
			result.apply(change)
		}
	}
	tried := result.commit(committed.revision, committed.confirmedAt)
	tried.trial, tried.committed = t, committed
	return tried
}

// withFallbacks returns the trials to validate, in this order.
func (t trial) withFallbacks(inUse trial) []trial {
	switch {
	case t.id == "":
		return []trial{t}
	case inUse.id == "" || inUse.id == t.id:
		return []trial{t, {}}
	}
	return []trial{t, inUse, {}}
}

func (s *Snapshot) withoutTrial() *Snapshot {
	if s.committed != nil {
		return s.committed
	}
	return s
}

// movedTo keeps the trial, for a later snapshot that has the same committed data. It copies no collection.
func (s *Snapshot) movedTo(committed *Snapshot) *Snapshot {
	if s.committed == nil {
		return committed
	}
	moved := *committed
	moved.tables, moved.trial, moved.committed = s.tables, s.trial, committed
	return &moved
}

// trialHistory has the last changes of the trial in use, because a report can be about an earlier revision.
type trialHistory []trialMark

type trialMark struct {
	revision int64
	id       string
}

func (h trialHistory) with(revision int64, id string) trialHistory {
	// After a restore, later revisions belong to another history.
	h = slices.DeleteFunc(h, func(mark trialMark) bool { return mark.revision > revision })
	if h.at(revision) != id {
		h = append(h, trialMark{revision, id})
	}
	return h[max(0, len(h)-trialMarksMax):]
}

// at returns the id of the trial in the state of a revision. It is empty before the oldest mark.
func (h trialHistory) at(revision int64) string {
	for _, mark := range slices.Backward(h) {
		if mark.revision <= revision {
			return mark.id
		}
	}
	return ""
}
