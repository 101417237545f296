package changewell

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"time"
)

const (
	retryMax       = 30 * time.Second
	deniedRetryMax = 5 * time.Minute // a denial usually remains until an administrator acts
	moveTimeout    = time.Second     // changes wait in the old stream for this time
	learnTimeout   = 5 * time.Second // the stream waits for the request for the members
	socketTimeout  = 5 * time.Second // a proxy may ignore the request for a WebSocket; reports wait for this time
	// A firewall can drop all packets to a learnt address, so it gets only the limit of a pause, or this time.
	learntConnectMin = 2 * time.Second
	// On a learnt address, the replica tries to return to a configured URL. The interval doubles.
	returnIntervalMin, returnIntervalMax = 5 * time.Second, 10 * time.Minute
)

// follower reads the feed of a tenant, and reconnects after all errors.
type follower struct {
	replica         *Replica
	client          *client
	options         *Options
	uncheckedRings  []string
	announcement    string    // the value of Changewell-Trials; empty if the replica takes no trials
	reloadCode      string    // the code of the error after which the copy must be replaced
	failedAt        time.Time // the first error since the last working connection
	hasConnected    bool
	awaitsLeader    bool // the copy is from a node without a leader, so only a node with one can confirm it
	hasWarnedOfURLs bool
}

func (f *follower) run(ctx context.Context) {
	isRenewal := false
	hasStoredCopy := f.replica.Snapshot().hasCopy()
	var leaderless address // the last node that has reported noLeader since the last pause
	var noLeader *Error
	for attempts := 1; ; attempts++ {
		token, _ := f.client.token.read()
		before := f.replica.Snapshot()
		problem := problemOf(f.connect(ctx))
		if ctx.Err() != nil {
			return
		}
		// A stream ends when its token expires. This is a failure only if the next token fails too.
		hasRenewalFailed := isRenewal && f.replica.Snapshot() == before
		isRenewal = !hasRenewalFailed && problem.status == 401 && f.client.token.differsFrom(token)
		if isRenewal {
			continue
		}
		if hasCode(problem, "HISTORY_GONE", "REVISION_LOST", "RIGHTS_CHANGED", "INHERITANCE_CHANGED") {
			f.reloadCode = problem.Code
		}
		if f.failedAt.IsZero() {
			f.failedAt = time.Now()
		}
		f.replica.disconnect(problem)
		if problem.Code == "NO_LEADER" && !hasStoredCopy && !f.hasConnected && !f.awaitsLeader {
			leaderless, noLeader = f.client.nodes.current(), problem
		}
		// The program may wait for the first connection, so the other URLs and a reload follow at once.
		quickAttempts := len(f.client.nodes.configured)
		if f.reloadCode != "" {
			quickAttempts++
		}
		isPauseDue := f.hasConnected || attempts >= quickAttempts
		if isPauseDue && noLeader != nil && !f.hasConnected {
			f.loadStaleCopy(ctx, leaderless, noLeader)
			noLeader = nil
		}
		f.client.nodes.skip()
		if isPauseDue {
			f.client.isReconnecting.Store(f.replica.Snapshot().hasCopy())
			f.replica.update(func() { f.replica.haveAllURLsFailed = true })
			f.pause(ctx, problem, token)
		}
	}
}

// loadStaleCopy lets a program start although no URL leads to a node with a leader. It ignores
// errors, because the node can be too far behind to know the tenant.
func (f *follower) loadStaleCopy(ctx context.Context, node address, noLeader *Error) {
	defer f.client.reads.close()
	// After a failure, the attempts must still reach each URL.
	defer f.client.nodes.use(f.client.nodes.current())
	f.client.nodes.use(node)
	id, err := f.find(ctx, "?consistency=local")
	if err != nil {
		return
	}
	end, _, err := f.load(ctx, Snapshot{origin: origin{tenantID: id}})
	if err != nil {
		return
	}
	f.awaitsLeader = true
	f.replica.advance(progress{snapshot: end.snapshot, isFirst: true, isReload: true, noLeader: noLeader})
	f.client.nodes.arrive(end.snapshot.origin.clusterID)
	f.learnMembers(ctx)
}

// pause waits for a random time, so that replicas do not reconnect together.
func (f *follower) pause(ctx context.Context, problem *Error, token string) {
	delay := rand.N(pauseLimit(time.Since(f.failedAt), problem)) + problem.retryAfter
	for ; delay > 0 && sleep(ctx, min(delay, time.Second)); delay -= time.Second {
		if problem.isDenial() && f.client.token.differsFrom(token) {
			return
		}
	}
}

// pauseLimit returns a quarter of the outage so far, and at least a second. A replica then returns soon
// after a short outage, and rarely connects during a long one.
func pauseLimit(outage time.Duration, problem *Error) time.Duration {
	limit := retryMax
	if problem.isDenial() {
		limit = deniedRetryMax
	}
	return min(max(time.Second, outage/4), limit)
}

// connect follows the tenant on the current node until an error occurs.
func (f *follower) connect(ctx context.Context) error {
	defer f.client.reads.close()
	check, cancel := context.WithTimeout(ctx, max(learntConnectMin, pauseLimit(time.Since(f.failedAt), nil)))
	defer cancel()
	if err := f.client.checkCluster(check, &f.client.reads, f.client.nodes.current()); err != nil {
		return err
	}
	known := f.replica.Snapshot()
	if known.hasCopy() && !f.awaitsLeader {
		// A ring that was created again replaces the parent. This check must work without a leader.
		ringID, err := f.findOwnRing(ctx, "?consistency=local")
		if err != nil {
			return err
		}
		if ringID == "" || ringID == known.origin.tenantID {
			base := *known.withoutTrial()
			if f.reloadCode != "" {
				base = Snapshot{origin: known.origin}
			}
			if err := f.follow(ctx, base); !hasCode(err, "TENANT_NOT_FOUND", "OTHER_CLUSTER") {
				return err
			}
		}
	}
	// A tenant that was deleted and created again has a new id.
	id, err := f.find(ctx, "")
	if err == nil {
		err = f.follow(ctx, Snapshot{origin: origin{tenantID: id}})
	}
	problem := problemOf(err)
	if known.hasCopy() && problem.Code == "TENANT_NOT_FOUND" && sameCluster(problem.clusterID, known.origin.clusterID) {
		f.replica.loseTenant(problem)
	}
	return problem
}

func (f *follower) follow(ctx context.Context, base Snapshot) error {
	end, hasSockets, err := f.catchUp(ctx, base)
	if err != nil {
		return err
	}
	stream, err := f.arrive(ctx, end, hasSockets)
	if err != nil {
		return err
	}
	defer func() { f.closeStream(stream) }()
	interval, triedAt := returnIntervalMin, time.Now()
	for changes := f.feedOf(stream, end); ; {
		next, err := changes.next()
		if err != nil {
			return err
		}
		f.replica.advance(next)
		if next.members != nil {
			f.client.nodes.learn(f.client.nodes.current(), next.snapshot.origin.clusterID, next.members)
		}
		isReturnDue := next.atEnd && f.client.nodes.current().clusterID != "" && time.Since(triedAt) >= interval
		if isReturnDue {
			next.move, interval, triedAt = "all", min(2*interval, returnIntervalMax), time.Now()
		}
		if next.move == "" {
			continue
		}
		if moved := f.move(ctx, next, stream.socket != nil); moved != nil {
			f.closeStream(stream)
			f.replica.reporter.useSocket(moved)
			stream, changes = moved, f.feedOf(moved, next)
			f.replica.reporter.restart()
		} else if isReturnDue && !f.hasWarnedOfURLs && ctx.Err() == nil {
			f.hasWarnedOfURLs = true
			f.options.Logger.Warn("changewell: replica uses a member, because no configured URL works. "+
				"If the nodes were replaced, update the URLs before the next start.", "member", f.client.nodes.current().base)
		}
	}
}

// arrive makes the replica current with the end of its catch-up, and opens the stream on the same connection.
func (f *follower) arrive(ctx context.Context, end progress, hasSockets bool) (*stream, error) {
	node := f.client.nodes.current()
	if !hasSockets {
		f.replica.advance(end)
		f.learnMembers(ctx)
		return f.openHistory(ctx, node, end.snapshot, "able", false)
	}
	// The first report would otherwise open a second connection.
	release := f.replica.reporter.hold()
	f.replica.advance(end)
	opened, err := within(ctx, socketTimeout, func(ctx context.Context) (*stream, error) {
		return f.openHistory(ctx, node, end.snapshot, "able", true)
	})
	if err == nil {
		f.replica.reporter.useSocket(opened)
	}
	release()
	if err != nil {
		// Some proxies refuse an upgrade instead of ignoring it.
		return f.openHistory(ctx, node, end.snapshot, "able", false)
	}
	return opened, nil
}

func (f *follower) feedOf(body *stream, start progress) *feed {
	changes := newFeed(body, start.snapshot, start.trial)
	changes.onAnswer = f.replica.reporter.onAnswer
	return changes
}

func (f *follower) closeStream(ended *stream) {
	f.replica.reporter.useSocket(nil)
	ended.close()
}

// learnMembers is for nodes up to 0.4.0, which do not send the members in their streams.
func (f *follower) learnMembers(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, learnTimeout)
	defer cancel()
	var cluster struct {
		ClusterID string
		Members   []struct{ APIAddress string }
	}
	if f.options.OnlyConfiguredURLs || f.client.call(ctx, "/cluster", nil, &cluster) != nil {
		return
	}
	var members []string
	for _, member := range cluster.Members {
		members = append(members, member.APIAddress)
	}
	f.client.nodes.learn(f.client.nodes.current(), cluster.ClusterID, members)
}

// move opens a stream that continues at a state on another node. It returns nil if the replica must stay.
func (f *follower) move(ctx context.Context, at progress, asSocket bool) *stream {
	// Behind a load balancer, only a new connection can reach another node.
	f.client.reads.close()
	node := f.client.nodes.other()
	moved, err := within(ctx, moveTimeout, func(ctx context.Context) (*stream, error) {
		return f.openHistory(ctx, node, at.snapshot, at.move, asSocket)
	})
	if err != nil {
		f.client.reads.close()
		return nil
	}
	f.client.nodes.use(node)
	return moved
}

func (f *follower) openHistory(
	ctx context.Context, node address, head *Snapshot, move string, asSocket bool,
) (*stream, error) {
	path := fmt.Sprintf("/changes?tenant=%s&since=%d", head.origin.tenantID, head.revision)
	header := http.Header{"Changewell-Move": {move}}
	if asSocket {
		askForSocket(header)
	}
	response, err := f.open(ctx, node, path, header, head.origin.clusterID)
	if err != nil {
		return nil, err
	}
	return newStream(response.Body, head.origin.tenantID), nil
}

// load reads the feed of the tenant, which is complete even if old history was deleted.
// Only its end is a consistent state.
func (f *follower) load(ctx context.Context, base Snapshot) (end progress, hasSockets bool, err error) {
	path := fmt.Sprintf("/tenants/%s/changes?since=%d", base.origin.tenantID, base.revision)
	response, err := f.open(ctx, f.client.nodes.current(), path, http.Header{"Prefer": {"until-end"}}, base.origin.clusterID)
	if err != nil {
		return end, false, err
	}
	defer response.Body.Close()
	if id := response.Header.Get(clusterHeader); id != "" {
		base.origin.clusterID = id
	}
	base.decrypt = f.options.Decrypt
	for changes := newFeed(response.Body, &base, f.replica.Snapshot().trial); !end.atEnd; {
		if end, err = changes.next(); err != nil {
			return end, false, err
		}
	}
	if response.Header.Get("Preference-Applied") == "until-end" {
		// The next request can use the connection of a complete response.
		_, _ = io.CopyN(io.Discard, response.Body, 1)
	}
	return end, response.Header.Get("Changewell-WebSocket") == "true", nil
}

// catchUp returns the first state of a connection.
func (f *follower) catchUp(ctx context.Context, base Snapshot) (end progress, hasSockets bool, err error) {
	known := f.replica.Snapshot()
	if end, hasSockets, err = f.load(ctx, base); err != nil {
		return end, false, err
	}
	// A node that is behind must not replace a newer copy. Only a restore can lower the revision.
	isSameHistory := f.reloadCode != "REVISION_LOST" && sameCluster(known.origin.clusterID, end.snapshot.origin.clusterID)
	if isSameHistory && end.snapshot.revision < known.revision {
		const format = "The node is at revision %d, but the copy is at revision %d"
		return end, false, errorf("REVISION_AHEAD", format, end.snapshot.revision, known.revision)
	}
	f.reloadCode, f.failedAt, f.hasConnected, f.awaitsLeader = "", time.Time{}, true, false
	f.client.nodes.arrive(end.snapshot.origin.clusterID)
	end.isFirst, end.isReload = true, base.revision == 0
	return end, hasSockets, nil
}

// open starts a stream, unless the node belongs to another cluster.
func (f *follower) open(
	ctx context.Context, node address, path string, header http.Header, clusterID string,
) (*http.Response, error) {
	if f.options.Inherit {
		path += "&inherit=true"
	}
	otherCluster := errorf("OTHER_CLUSTER", "The node is not part of cluster %s", clusterID)
	header.Set("Accept", "application/x-ndjson")
	if f.announcement != "" {
		header.Set("Changewell-Trials", f.announcement)
	}
	response, err := f.client.send(ctx, node, path, header, nil)
	switch {
	case err != nil && sameCluster(problemOf(err).clusterID, clusterID):
		return nil, err
	case err != nil:
		return nil, otherCluster
	case !sameCluster(response.Header.Get(clusterHeader), clusterID):
		response.Body.Close()
		return nil, otherCluster
	case f.options.Inherit && response.Header.Get("Changewell-Inherit") != "true":
		response.Body.Close()
		return nil, inheritanceUnsupported()
	}
	return response, nil
}

// find returns the id of the own ring, or else of the tenant.
func (f *follower) find(ctx context.Context, query string) (string, error) {
	id, err := f.findOwnRing(ctx, query)
	if err == nil && id == "" {
		id, _, err = f.findTenant(ctx, f.options.Tenant, query)
	}
	return id, err
}

// findOwnRing returns an empty id if the replica must read the parent.
func (f *follower) findOwnRing(ctx context.Context, query string) (string, error) {
	// A mistake in the list must show on all hosts, but must not stop those in other rings.
	for ; len(f.uncheckedRings) > 0; f.uncheckedRings = f.uncheckedRings[1:] {
		_, err := f.findRing(ctx, f.uncheckedRings[0], query)
		if hasCode(err, "RING_NOT_FOUND") {
			f.options.Logger.Warn("changewell: ring not found", "error", err)
		} else if err != nil && !problemOf(err).isDenial() {
			return "", err
		}
	}
	if f.replica.ring == "" {
		return "", nil
	}
	id, err := f.findRing(ctx, f.replica.ring, query)
	if hasCode(err, "RING_NOT_FOUND") && f.replica.Snapshot().hasCopy() {
		f.options.Logger.Warn("changewell: ring is gone, reading its parent", "ring", f.replica.ring)
		return "", nil
	}
	return id, err
}

func (f *follower) findRing(ctx context.Context, name, query string) (string, error) {
	id, isRing, err := f.findTenant(ctx, name, query)
	format := "The tenant %s is not a ring. Correct the list of rings, or create the tenant again with --ring."
	if hasCode(err, "TENANT_NOT_FOUND") {
		format = "The ring %s does not exist. Correct the list of rings, or run: changewell tenants create %[1]s --ring"
	} else if err != nil || isRing {
		return id, err
	}
	return "", &Error{Code: "RING_NOT_FOUND", Message: fmt.Sprintf(format, name), status: 404}
}

func (f *follower) findTenant(ctx context.Context, name, query string) (id string, isRing bool, err error) {
	var tenant struct {
		ID   string
		Ring bool
	}
	err = f.client.call(ctx, "/tenants/"+url.PathEscape(name)+query, nil, &tenant)
	if err == nil && tenant.ID == "" {
		err = errorf("INVALID_RESPONSE", "The response for the tenant %s has no id", name)
	}
	return tenant.ID, tenant.Ring, err
}

// sameCluster compares cluster ids. An unknown id is empty, and matches all clusters.
func sameCluster(a, b string) bool { return a == b || a == "" || b == "" }

// backoff returns one second, doubled for each failure.
func backoff(failures int, limit time.Duration) time.Duration {
	return min(time.Second<<min(failures, 20), limit)
}

// sleep returns false if the context has ended.
func sleep(ctx context.Context, duration time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(duration):
	}
	return ctx.Err() == nil
}
