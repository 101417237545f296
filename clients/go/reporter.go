package changewell

import (
	"context"
	"encoding/json"
	"net/http"
	"sync/atomic"
	"time"
)

const (
	reportGap         = 250 * time.Millisecond
	unsupportedPause  = 10 * time.Minute // a node without the route may be upgraded later
	stopReportTimeout = 500 * time.Millisecond
	failReportTimeout = 3 * time.Second // a writer may be waiting for this report
	loanTimeout       = 3 * time.Second // if a node is busy, another connection would take even longer
)

// signal wakes one goroutine, and combines the calls that arrive while it is busy.
type signal chan struct{}

func (s signal) raise() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// wait returns after the signal or the timeout. It returns false if the context has ended.
func (s signal) wait(ctx context.Context, timeout time.Duration) bool {
	select {
	case <-s:
	case <-ctx.Done():
	case <-time.After(timeout):
	}
	return ctx.Err() == nil
}

// reporter sends the reports of a consumer, one at a time. Its errors do not affect the replica.
type reporter struct {
	client        *client
	due           signal
	restarted     signal // ends the pause after a report
	cancelReport  atomic.Pointer[context.CancelFunc]
	loan          atomic.Pointer[loan]
	done          chan struct{}
	requests      context.Context // outlasts the replica, for the last report
	abort         context.CancelFunc
	interval      time.Duration
	isUnsupported bool
}

// loan is the idle connection of the follower, between its catch-up and its stream.
type loan struct {
	transport *http.Transport
	returned  signal
}

func newReporter(client *client) *reporter {
	r := &reporter{client: client, due: make(signal, 1), done: make(chan struct{}), interval: 30 * time.Second}
	r.restarted = make(signal, 1)
	r.requests, r.abort = context.WithCancel(context.Background())
	return r
}

// restart reports at once on a new connection. The pause and the open request belong to the earlier one.
func (r *reporter) restart() {
	if cancel := r.cancelReport.Load(); cancel != nil {
		(*cancel)()
	}
	r.restarted.raise()
	r.due.raise()
}

// lend waits until the report that causeReport causes has used a connection. A replica thus returns with one
// handshake. The second one follows with the next report.
func (r *reporter) lend(ctx context.Context, transport *http.Transport, causeReport func()) {
	offer := &loan{transport, make(signal, 1)}
	r.loan.Store(offer)
	defer r.loan.Store(nil)
	causeReport()
	offer.returned.wait(ctx, loanTimeout)
}

// run calls next for each report. Its result is nil while no node is connected.
func (r *reporter) run(ctx context.Context, next func() *report) {
	defer close(r.done)
	defer r.client.reports.close()
	for failures := 0; r.due.wait(ctx, r.untilPeriodic()); {
		select {
		case <-r.restarted:
			failures = 0
			r.client.reports.close()
		default:
		}
		current := next()
		if current == nil {
			continue
		}
		pause := reportGap
		request, cancel := context.WithCancel(r.requests)
		r.cancelReport.Store(&cancel)
		err := r.sendOnLoan(request, current)
		cancel()
		if err == nil {
			failures = 0
		} else {
			pause = max(problemOf(err).retryAfter, backoff(failures, min(r.interval, retryMax)))
			failures++
			r.due.raise()
		}
		if r.isUnsupported {
			pause = unsupportedPause
		}
		select {
		case <-r.restarted:
			r.restarted.raise()
		case <-ctx.Done():
		case <-time.After(pause):
		}
	}
}

// finish sends the last report after the context of run has ended. It gives up if the node is slow.
func (r *reporter) finish(last *report, hasFailed bool) {
	defer r.abort()
	if last == nil {
		return
	}
	timeout := stopReportTimeout
	if hasFailed {
		timeout = failReportTimeout
	}
	defer time.AfterFunc(timeout, r.abort).Stop()
	// An earlier report that arrives later would revive the consumer.
	<-r.done
	defer r.client.reports.close()
	last.Stopped, last.Failed = true, hasFailed
	if !r.isUnsupported && r.send(r.requests, last) != nil && hasFailed {
		// A node of 0.2.0 refuses this field. It lists the consumer as rejecting instead.
		last.Failed = false
		_ = r.send(r.requests, last)
	}
}

func (r *reporter) sendOnLoan(ctx context.Context, current *report) error {
	if offer := r.loan.Swap(nil); offer != nil {
		r.client.reports.borrowed = offer.transport
		defer offer.returned.raise()
		defer func() { r.client.reports.borrowed = nil }()
	}
	return r.send(ctx, current)
}

func (r *reporter) send(ctx context.Context, current *report) error {
	body, err := json.Marshal(current)
	if err != nil {
		return err
	}
	var answer struct{ ReportSeconds float64 }
	err = r.client.call(ctx, "/tenants/"+current.tenantID+"/consumers", body, &answer)
	hasNewFields := current.Readiness != nil || current.Job
	if err != nil && problemOf(err).status == 400 && hasNewFields {
		// Nodes up to 0.4.0 refuse these fields. The next report can reach a newer node.
		older := *current
		older.Readiness, older.Job = nil, false
		return r.send(ctx, &older)
	}
	if err != nil {
		r.client.reports.close()
	}
	r.isUnsupported = err != nil && (hasCode(err, "ROUTE_NOT_FOUND") || problemOf(err).status == 405)
	if answer.ReportSeconds > 0 {
		r.interval = time.Duration(min(answer.ReportSeconds, 3600) * float64(time.Second))
	}
	return err
}

// untilPeriodic ends at a full second, because reports that arrive together cost a node less.
func (r *reporter) untilPeriodic() time.Duration {
	return r.interval - time.Duration(time.Now().Nanosecond())
}
