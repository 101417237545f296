package changewell

import (
	"context"
	"encoding/json"
	"sync/atomic"
	"time"
)

const (
	reportGap         = 250 * time.Millisecond
	shortestInterval  = 5 * time.Second
	unsupportedPause  = 10 * time.Minute // a node without the route may be upgraded later
	olderNodePause    = time.Minute      // behind a load balancer, a node can be upgraded while the stream stays open
	stopReportTimeout = 500 * time.Millisecond
	failReportTimeout = 3 * time.Second // a writer may be waiting for this report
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
	rescheduled   signal // the node has sent an interval
	goodbye       chan answer
	cancelReport  atomic.Pointer[context.CancelFunc]
	held          atomic.Pointer[signal] // closed when reports can start
	outlet        atomic.Pointer[outlet] // nil without a WebSocket
	done          chan struct{}
	requests      context.Context // outlasts the replica, for the last report
	abort         context.CancelFunc
	intervalNanos atomic.Int64
	isUnsupported bool
	counters      requestReader
	omitUntil     time.Time // until then, reports have no counters, because a node of 0.5.0 has refused a request
}

// outlet is a WebSocket that takes the reports for one tenant.
type outlet struct {
	*stream
	ended   signal      // closed with the stream
	isOlder atomic.Bool // the node refuses counters, and its upgrade ends the stream
}

// answer is the response to a report. On a WebSocket, most reports have none.
type answer struct {
	ReportSeconds float64
	Stopped       bool
	Problem       *problemDocument
}

func newReporter(client *client) *reporter {
	r := &reporter{client: client, due: make(signal, 1), done: make(chan struct{}), goodbye: make(chan answer, 1)}
	r.restarted, r.rescheduled = make(signal, 1), make(signal, 1)
	r.intervalNanos.Store(int64(30 * time.Second))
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

// hold delays all reports until the call of release.
func (r *reporter) hold() (release func()) {
	held := make(signal)
	r.held.Store(&held)
	return func() { close(held) }
}

// useSocket sends later reports on a stream if it is a WebSocket, and otherwise as requests.
func (r *reporter) useSocket(current *stream) {
	var next *outlet
	if current != nil && current.socket != nil {
		next = &outlet{stream: current, ended: make(signal)}
		// A slow validator can keep the follower from reading the first answer.
		r.intervalNanos.Store(int64(shortestInterval))
	}
	if earlier := r.outlet.Swap(next); earlier != nil {
		close(earlier.ended)
	}
}

// onAnswer must not block, because the follower calls it.
func (r *reporter) onAnswer(received answer) {
	r.setInterval(received)
	r.rescheduled.raise()
	isUnknownField := received.Problem != nil && received.Problem.Code == "INVALID_FIELD"
	// The answer does not name its report, so a new one replaces all refused ones.
	if to := r.outlet.Load(); isUnknownField && to != nil && !to.isOlder.Swap(true) {
		r.due.raise()
	}
	if received.Stopped {
		select {
		case r.goodbye <- received:
		default:
		}
	}
}

func (r *reporter) setInterval(received answer) {
	if received.ReportSeconds > 0 {
		r.intervalNanos.Store(int64(min(received.ReportSeconds, 3600) * float64(time.Second)))
	}
}

func (r *reporter) interval() time.Duration { return time.Duration(r.intervalNanos.Load()) }

// waitUntilDue returns false if the context has ended.
func (r *reporter) waitUntilDue(ctx context.Context) bool {
	select {
	case <-r.rescheduled:
		return r.waitUntilDue(ctx)
	case <-r.due:
	case <-ctx.Done():
	case <-time.After(r.untilPeriodic()):
	}
	if held := r.held.Load(); held != nil {
		held.wait(ctx, socketTimeout)
	}
	return ctx.Err() == nil
}

// run calls next for each report. Its result is nil while no node is connected.
func (r *reporter) run(ctx context.Context, next func() *report) {
	defer close(r.done)
	defer r.client.reports.close()
	for failures := 0; r.waitUntilDue(ctx); {
		select {
		case <-r.restarted:
			failures, r.omitUntil = 0, time.Time{}
			r.client.reports.close()
		default:
		}
		current := next()
		if current == nil {
			continue
		}
		if r.takesCounters() {
			current.Requests = r.counters.read(ctx)
		}
		pause := reportGap
		request, cancel := context.WithCancel(r.requests)
		r.cancelReport.Store(&cancel)
		err := r.send(request, current)
		cancel()
		if err == nil {
			failures = 0
		} else {
			pause = max(problemOf(err).retryAfter, backoff(failures, min(r.interval(), retryMax)))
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

func (r *reporter) takesCounters() bool {
	to := r.outlet.Load()
	return (to == nil || !to.isOlder.Load()) && time.Now().After(r.omitUntil)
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

func (r *reporter) send(ctx context.Context, current *report) error {
	body, err := json.Marshal(current)
	if err != nil {
		return err
	}
	// Nodes of 0.5.0 refuse this field, and only a request shows which report they refuse.
	isCutOff := current.Rejected != nil && current.Rejected.CutOff
	if !isCutOff && r.sendOnSocket(ctx, current, body) {
		r.isUnsupported = false
		return nil
	}
	var received answer
	err = r.client.call(ctx, "/tenants/"+current.tenantID+"/consumers", body, &received)
	if err != nil && problemOf(err).status == 400 && current.Requests != nil {
		older := *current
		older.Requests, r.omitUntil = nil, time.Now().Add(olderNodePause)
		return r.send(ctx, &older)
	}
	if err != nil && problemOf(err).status == 400 && isCutOff {
		older, rejected := *current, *current.Rejected
		older.Rejected, rejected.CutOff = &rejected, false
		return r.send(ctx, &older)
	}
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
	r.setInterval(received)
	return err
}

// sendOnSocket returns false if the report needs a request. Only a goodbye waits for its answer.
func (r *reporter) sendOnSocket(ctx context.Context, current *report, body []byte) bool {
	to := r.outlet.Load()
	// With a new token, the consumer stays listed when the token of its stream is revoked.
	if to == nil || to.tenantID != current.tenantID || r.client.token.differsFrom(to.socket.token) {
		return false
	}
	if len(body) > messageBytesMax {
		return false
	}
	if err := to.socket.send(opText, body); err != nil || !current.Stopped {
		return err == nil
	}
	select {
	case received := <-r.goodbye:
		return received.Problem == nil
	case <-to.ended:
	case <-ctx.Done():
	}
	return false
}

// untilPeriodic ends at a full second, because reports that arrive together cost a node less.
func (r *reporter) untilPeriodic() time.Duration {
	return r.interval() - time.Duration(time.Now().Nanosecond())
}
