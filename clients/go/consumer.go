package changewell

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
)

var labelPattern = regexp.MustCompile(`^\P{Cc}{1,128}$`)

// report is the body of POST /tenants/{tenant}/consumers.
type report struct {
	Name        string         `json:"name"`
	Instance    string         `json:"instance"`
	Revision    int64          `json:"revision"`
	Trial       string         `json:"trial,omitempty"`
	Collections []string       `json:"collections,omitempty"`
	Inherit     bool           `json:"inherit,omitempty"`
	Rejected    *rejection     `json:"rejected,omitempty"`
	Readiness   *readiness     `json:"readiness,omitempty"`
	Requests    *RequestCounts `json:"requests,omitempty"`
	Job         bool           `json:"job,omitempty"`
	Stopped     bool           `json:"stopped,omitempty"`
	Failed      bool           `json:"failed,omitempty"`
	tenantID    string
}

type rejection struct {
	Revision int64  `json:"revision"`
	Reason   string `json:"reason"`
	Trial    string `json:"trial,omitempty"`
	CutOff   bool   `json:"cutOff,omitempty"`
}

func newRejection(revision int64, reason string) *rejection {
	return &rejection{Revision: revision, Reason: fmt.Sprintf("%.1000s", cmp.Or(reason, "no reason given"))}
}

// consumerState tracks which revision the program has applied, and which it has rejected.
type consumerState struct {
	Consumer
	step      int64 // the revision of the last snapshot that concerns the program
	confirmed int64
	rejected  *rejection
	loops     map[*loop]struct{} // empty with Manual
	failure   *failure
	trials    trialHistory
	probed    *probedRevision // nil without a probe
}

func newConsumerState(c Consumer, host string) (*consumerState, error) {
	c.Name = cmp.Or(c.Name, fmt.Sprintf("%.128s", filepath.Base(os.Args[0])))
	// Two containers can have the same host name and the same process id.
	c.Instance = cmp.Or(c.Instance, fmt.Sprintf("%.98s:%d:%08d", host, os.Getpid(), rand.N(100_000_000)))
	c.Collections = slices.Clone(c.Collections)
	if !labelPattern.MatchString(c.Name) || !labelPattern.MatchString(c.Instance) {
		return nil, errorf("INVALID_OPTION",
			"The name and the instance of a consumer must have at most 128 characters, and no control characters.")
	}
	if len(c.Collections) > 32 || slices.Contains(c.Collections, "") {
		return nil, errorf("INVALID_OPTION", "Consumer.Collections must list at most 32 names. Omit it for all collections.")
	}
	return &consumerState{Consumer: c, loops: map[*loop]struct{}{}}, nil
}

// announcement returns the value of the header that asks for trials. Only a replica that reports can have one.
func (c *consumerState) announcement(id string) string {
	if c.Disabled {
		return ""
	}
	return url.Values{"id": {id}, "name": {c.Name}, "instance": {c.Instance}}.Encode()
}

func (c *consumerState) uses(change Change) bool {
	return len(c.Collections) == 0 || slices.Contains(c.Collections, change.Collection)
}

// startStep takes the revisions of the copy before and after the step.
func (c *consumerState) startStep(before, revision int64) {
	if c.probed != nil {
		c.probed.startStep(before, revision)
	}
	if before >= revision {
		// A trial can end or return at the same revision. The earlier confirmation was about other values.
		before, c.confirmed = 0, max(0, min(c.confirmed, revision-1))
	}
	if c.rejected != nil {
		before = max(0, min(before, c.rejected.Revision-1))
	}
	// A loop can still be busy after this step has ended a failure.
	if c.failure != nil {
		before = min(before, c.failure.applied)
	}
	c.holdLoops(before)
	// After a restore, earlier revisions belong to another history.
	if revision < c.step {
		c.confirmed, c.failure = 0, nil
	}
	if revision < c.step || !c.Manual {
		c.rejected = nil
	}
	c.step = revision
}

func (c *consumerState) confirm(revision int64) {
	c.confirmed = max(c.confirmed, revision)
	if c.rejected != nil && revision >= c.rejected.Revision {
		c.rejected = nil
	}
	if c.failure != nil && revision >= c.failure.rejection.Revision {
		c.failure = nil
	}
}

func (c *consumerState) reject(revision int64, reason string) {
	c.confirmed = max(0, min(c.confirmed, revision-1))
	c.rejected = newRejection(revision, reason)
}

// applied takes the revision of the copy, which also advances without a step.
func (c *consumerState) applied(revision int64) int64 {
	if c.Manual && c.confirmed < c.step {
		revision = c.confirmed
	}
	for l := range c.loops {
		if l.isBusy {
			revision = min(revision, max(l.applied, c.confirmed))
		}
	}
	if c.failure != nil {
		revision = min(revision, c.failure.applied)
	}
	if rejected := c.rejection(); rejected != nil {
		revision = max(0, min(revision, rejected.Revision-1))
	}
	return revision
}

func (c *consumerState) rejection() *rejection {
	if c.failure != nil {
		return cmp.Or(c.rejected, c.failure.rejection)
	}
	return c.rejected
}

func (c *consumerState) report(copyRevision int64) *report {
	revision := c.applied(copyRevision)
	if c.probed != nil {
		revision = c.probed.limit(revision)
	}
	rejected := c.rejection()
	if rejected != nil {
		rejected = &rejection{Revision: rejected.Revision, Reason: rejected.Reason, Trial: c.trials.at(rejected.Revision)}
	}
	return &report{
		Name: c.Name, Instance: c.Instance, Collections: c.Collections,
		Revision: revision, Trial: c.trials.at(revision), Rejected: rejected,
	}
}
