// Package changewell keeps a copy of a Changewell tenant in memory and on disk.
//
// [Connect] returns a [Replica], which follows all changes. A program reads from a [Snapshot],
// which never changes and needs no network. Tests use [NewLocal]. To write, use the HTTP API.
package changewell

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"math"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// State says whether a replica has the newest data.
type State string

// The states of a replica.
const (
	starting State = "starting"
	Current  State = "current" // a node has confirmed the copy, and the connection is open
	Stale    State = "stale"   // there is no connection, or the program rejects the newest state
	Gone     State = "gone"    // the tenant was deleted, so the copy is empty
	Closed   State = "closed"  // the copy no longer changes
)

// Status describes a replica, for example for a health check.
type Status struct {
	State          State
	Revision       int64
	ConfirmedAt    time.Time // when a node last confirmed the revision
	Problem        error     // an [*Error] that says why the copy is not current, or nil
	StorageProblem error     // why the copy on disk is out of date, or nil
}

// Replica is a local copy of a tenant. All methods are safe for concurrent use.
type Replica struct {
	options       Options
	ring          string
	hasStoredCopy bool // the replica has started with the copy on disk
	reporter      *reporter
	log           *problemLog
	stop          context.CancelFunc
	closing       sync.Once
	snapshot      atomic.Pointer[Snapshot] // replaced only with mu

	stepMu sync.Mutex // held from the validation of a state to its publication

	fileMu  sync.Mutex
	file    *copyFile // nil without a folder
	saveDue signal

	mu             sync.Mutex
	changed        chan struct{} // closed and replaced after each update
	updates        int
	state          State
	problem        *Error
	storageProblem error
	steps          int // counts the snapshots with new data
	held           *heldState
	refusal        *rejection // the node still sends a trial that Options.Validate has rejected
	lease          trialLease
	consumer       *consumerState
	probe          *probeState // nil without a probe
	probeDue       signal      // raised when the program may have applied a change

	haveAllURLsFailed bool
}

// Open returns a replica that has data. With a copy on disk, it returns after at most
// Options.WaitForCurrent, even if no node responds. Otherwise, it waits for the first copy, and
// fails if a node refuses the request, if Options.Validate rejects the copy, or if ctx ends.
// The context has no effect after Open returns. The errors have the type [*Error].
func Open(ctx context.Context, options Options) (*Replica, error) {
	options.Inherit = options.Inherit || options.Rings != ""
	options.Logger = cmp.Or(options.Logger, slog.Default()).With("tenant", options.Tenant)
	r := &Replica{options: options, state: starting, changed: make(chan struct{}), saveDue: make(signal, 1)}
	client, err := newClient(&r.options)
	if err != nil {
		return nil, err
	}
	if options.ReadyTimeout < 0 {
		return nil, errorf("INVALID_OPTION", "ReadyTimeout must not be negative. Omit it for two minutes.")
	}
	host, _ := os.Hostname()
	if r.consumer, err = newConsumerState(options.Consumer, host); err != nil {
		return nil, err
	}
	follower := &follower{replica: r, client: client, options: &r.options}
	if !options.Job {
		follower.announcement = r.consumer.announcement(client.consumerID)
	}
	if options.Rings != "" {
		host = cmp.Or(options.Consumer.Instance, host)
		if r.ring, follower.uncheckedRings, err = pickRing(options.Tenant, options.Rings, host); err != nil {
			return nil, err
		}
		options.Logger.Info("changewell: picked a ring", "host", host, "reads", cmp.Or(r.ring, options.Tenant))
	}
	r.reporter, r.log = newReporter(client), newProblemLog(options.Logger)
	r.reporter.counters = requestReader{count: options.Requests, logger: options.Logger}
	if options.Ready != nil && !options.Consumer.Disabled {
		r.probe = newProbeState(options.ReadyTimeout, r.reporter.due.raise)
		r.consumer.probed, r.probeDue = &probedRevision{}, make(signal, 1)
	}
	r.snapshot.Store(&Snapshot{})
	loadErr := r.load()
	r.log.observe(0, r.state, nil)

	var running context.Context
	running, r.stop = context.WithCancel(context.Background())
	// The last report can use the WebSocket of the follower.
	go follower.run(r.reporter.requests)
	problem := r.waitForData(ctx, loadErr)
	go r.reporter.run(running, r.nextReport)
	if problem != nil {
		r.file = nil // Another version of the program may still need the stored copy.
		_ = r.close(problem.Code == "REJECTED")
		return nil, problem
	}
	r.log.flush()
	// A short program can end before a goroutine has written the file.
	_ = r.save()
	if r.file != nil {
		go r.keepSaving(running)
		go r.keepChecking(running)
	}
	if r.probe != nil {
		go r.keepProbing(running)
	}
	return r, nil
}

// load starts with the copy on disk. An error says why an existing file is not used.
func (r *Replica) load() error {
	if r.options.Folder == "" {
		return nil
	}
	r.file = newCopyFile(r.options.Folder, cmp.Or(r.ring, r.options.Tenant), r.options.Inherit)
	stored, err := r.file.load()
	if !stored.hasCopy() {
		return err
	}
	stored.decrypt = r.options.Decrypt
	if err := r.validate(stored); err != nil {
		return errorf("REJECTED", "The program rejects the stored copy: %w", err)
	}
	r.publish(stored)
	r.state = Stale
	r.hasStoredCopy = true
	return nil
}

func (r *Replica) waitForData(ctx context.Context, loadErr error) *Error {
	if r.hasStoredCopy {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, cmp.Or(r.options.WaitForCurrent, waitForCurrentDefault))
		defer cancel()
	}
	var state State
	var problem *Error
	err := r.waitUntil(ctx, func() bool {
		state, problem = r.state, r.problem
		hasFirstCopy := !r.hasStoredCopy && state != starting
		isOutage := r.hasStoredCopy && r.options.WaitForCurrent == 0 && r.haveAllURLsFailed
		return hasFirstCopy || isOutage || state == Current || r.held != nil || problem.isDenial()
	})
	if state != starting {
		return nil
	}
	if err == nil {
		return problem
	}
	problem = cmp.Or(problem, errorf("UNREACHABLE", "no node has responded"))
	message := fmt.Sprintf("The replica of tenant %q did not open in time: %s", r.options.Tenant, problem.Message)
	if loadErr != nil {
		message += ". " + problemOf(loadErr).Message
	}
	return &Error{Code: problem.Code, Message: message, cause: errors.Join(err, problem, loadErr)}
}

// Snapshot returns the newest accepted data. It takes no lock and copies nothing.
func (r *Replica) Snapshot() *Snapshot { return r.snapshot.Load() }

// Ring returns the full name of the ring that Options.Rings has picked, or an empty string.
func (r *Replica) Ring() string { return r.ring }

// Status returns the current status.
func (r *Replica) Status() Status {
	r.mu.Lock()
	defer r.mu.Unlock()
	snapshot := r.Snapshot()
	status := Status{
		State: r.state, Revision: snapshot.revision, ConfirmedAt: snapshot.confirmedAt, StorageProblem: r.storageProblem,
	}
	if r.problem != nil {
		status.Problem = r.problem
	}
	return status
}

// Watch yields the current snapshot, and then the newest one whenever a value has changed.
// A slow loop skips snapshots, and delays nothing else. The loop ends with ctx or the replica.
//
// The replica confirms a snapshot when the body of the loop has finished it. After a panic in the
// body, it reports a rejection until the body of a new loop succeeds.
func (r *Replica) Watch(ctx context.Context) iter.Seq[*Snapshot] {
	return func(yield func(*Snapshot) bool) {
		var newest *Snapshot
		seen := -1
		takeNewest := func() bool {
			isNew := r.steps != seen
			seen, newest = r.steps, r.Snapshot()
			return isNew
		}
		var l *loop
		r.updateLoop(func() bool {
			l = r.consumer.startLoop()
			return false
		})
		defer func() {
			cause := recover()
			r.updateLoop(func() bool {
				if cause != nil {
					r.consumer.failLoop(l, newest.revision, cause)
				}
				delete(r.consumer.loops, l)
				return l.isBusy || cause != nil
			})
			if cause != nil {
				panic(cause)
			}
		}()
		for ctx.Err() == nil && r.waitUntil(ctx, takeNewest) == nil {
			if !yield(newest) {
				return
			}
			r.updateLoop(func() bool { return r.consumer.finishBody(l, newest.revision) && !r.needsProbe() })
		}
	}
}

// updateLoop runs change with mu, and reports if it returns true.
func (r *Replica) updateLoop(change func() bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if change() {
		r.reporter.due.raise()
	}
	r.probeDue.raise()
}

// Reached waits until the copy has all changes up to a revision, for example that of a write.
// It returns the error of ctx, or an [*Error] with the code CLOSED.
func (r *Replica) Reached(ctx context.Context, revision int64) error {
	return r.waitUntil(ctx, func() bool { return r.Snapshot().revision >= revision })
}

// Confirm reports that the program has applied a revision, and withdraws a call of Reject up to
// this revision. With Consumer.Manual, call it for each snapshot of [Replica.Watch].
func (r *Replica) Confirm(revision int64) {
	r.update(func() { r.consumer.confirm(revision) })
	r.reporter.due.raise()
}

// Reject reports that the program cannot use a revision. Unlike Options.Validate, it does not
// affect the copy. The rejection lasts until a value changes, or with Consumer.Manual until
// Confirm. Everyone who can read the tenant sees the first 1,000 characters of the reason.
func (r *Replica) Reject(revision int64, reason string) {
	r.update(func() { r.consumer.reject(revision, reason) })
	r.reporter.due.raise()
}

// Fail is like Close for a program that ends because of an error. It stays listed as failed.
func (r *Replica) Fail(revision int64, reason string) error {
	r.update(func() { r.consumer.reject(revision, reason) })
	return r.close(true)
}

// Close stops following changes, and leaves the list of consumers. Snapshots remain usable.
// It returns an error if the copy on disk is out of date. During a panic, it sends no goodbye,
// so a deferred call does not make a crash look like a normal end.
func (r *Replica) Close() error { return r.close(false) }

func (r *Replica) close(hasFailed bool) error {
	r.closing.Do(func() {
		last := r.nextReport()
		if !hasFailed && isPanicking() {
			last = nil
		}
		r.update(func() { r.state = Closed })
		r.stop()
		r.reporter.finish(last, hasFailed)
		if r.save() == nil {
			r.takeOver(math.MaxInt64)
		}
	})
	return r.save()
}

func (r *Replica) keepSaving(ctx context.Context) {
	for r.saveDue.wait(ctx, saveInterval) {
		if r.save() != nil {
			sleep(ctx, saveInterval)
			r.saveDue.raise()
		}
	}
}

// keepChecking gives another process one interval to save each change.
func (r *Replica) keepChecking(ctx context.Context) {
	for revision := int64(0); sleep(ctx, checkInterval); {
		revision = r.takeOver(revision)
	}
}

// takeOver replaces the file of another process if it lacks the changes up to a revision.
// It returns the revision of the last saved change.
func (r *Replica) takeOver(revision int64) (changed int64) {
	_ = r.useFile(func(problem error) error {
		changed = r.file.changedRevision
		if problem != nil {
			return problem
		}
		return r.file.takeOver(min(revision, changed))
	})
	return changed
}

func (r *Replica) save() error {
	return r.useFile(func(error) error { return r.file.save(r.Snapshot().withoutTrial()) })
}

// useFile runs a task with fileMu. The task gets the storage problem, and returns the new one.
func (r *Replica) useFile(task func(problem error) error) error {
	if r.file == nil {
		return nil
	}
	r.fileMu.Lock()
	defer r.fileMu.Unlock()
	before := r.Status().StorageProblem
	err := task(before)
	if err != nil && before == nil {
		r.options.Logger.Warn("changewell: cannot save the copy", "folder", r.options.Folder, "error", err)
	} else if err == nil && before != nil {
		r.options.Logger.Warn("changewell: the copy is saved again")
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.storageProblem = err
	return err
}
