// Adapter connects the contract suite to this library: see clients/contract/README.md.
package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"changewell"
)

type object = map[string]any

type call struct {
	ID, Revision                                 int64
	Call, Replica, Tenant, Folder, Rings         string
	TokenFile, CA, Cert, OnForbidden, RejectText string
	Collection, Key, Member, Fault, Reason       string
	URLs                                         []string
	Inherit                                      bool
	Consumer                                     json.RawMessage
	WaitForCurrentMs                             *int64
	TimeoutMs                                    int64
	Value                                        any
	Environment                                  map[string]string
	Values                                       map[string]map[string]string
	File, Text, Requests                         string
	Answers                                      []string
	ReadyTimeoutMs                               int64
}

// handle is a replica with its recorded steps.
type handle struct {
	ctx      context.Context
	cancel   context.CancelFunc
	opened   chan struct{}
	resumed  chan struct{}
	replica  *changewell.Replica
	local    *changewell.Local
	probe    fakeProbe
	requests fakeRequests

	mu        sync.Mutex
	seen      *changewell.Snapshot
	steps     []object
	validated []int64
}

var hosts = flag.String("hosts", "", "file with the only known host names")

func main() {
	flag.Parse()
	handles := map[string]*handle{}
	for input := json.NewDecoder(os.Stdin); ; {
		var c call
		if input.Decode(&c) != nil || c.Call == "exit" {
			return
		}
		if c.Call == "crash" {
			panic("the adapter crashes")
		}
		if c.Call == "open" || c.Call == "connect" || c.Call == "local" {
			ctx, cancel := context.WithCancel(context.Background())
			handles[c.Replica] = &handle{ctx: ctx, cancel: cancel, opened: make(chan struct{}), steps: []object{}}
			handles[c.Replica].resumed = make(chan struct{})
			defer handles[c.Replica].close()
		}
		go answer(handles[c.Replica], c)
	}
}

func (h *handle) close() {
	h.cancel()
	if <-h.opened; h.replica != nil {
		_ = h.replica.Close()
	}
}

func answer(h *handle, c call) {
	result, err := h.run(c)
	response := object{"id": c.ID, "result": result}
	if err != nil {
		response["error"] = describe(err)
	}
	if err := json.NewEncoder(os.Stdout).Encode(response); err != nil {
		panic(err)
	}
}

func describe(err error) any {
	if err == nil {
		return nil
	}
	problem := &changewell.Error{Code: "ERROR", Message: err.Error()}
	errors.As(err, &problem)
	return object{"code": problem.Code, "message": problem.Message}
}

func (h *handle) run(c call) (any, error) {
	if h == nil {
		return nil, errors.New("unknown replica")
	}
	ctx, cancel := context.WithTimeout(h.ctx, time.Duration(c.TimeoutMs)*time.Millisecond)
	defer cancel()
	switch c.Call {
	case "open", "connect", "local":
		return h.open(ctx, c)
	case "close":
		h.cancel()
	}
	if <-h.opened; h.replica == nil {
		return nil, nil
	}
	switch c.Call {
	case "status":
		return h.status(), nil
	case "ring":
		if ring := h.replica.Ring(); ring != "" {
			return ring, nil
		}
	case "reached":
		err := h.replica.Reached(ctx, c.Revision)
		h.waitForRecorder()
		return h.status(), err
	case "steps":
		h.waitForRecorder()
		h.mu.Lock()
		defer h.mu.Unlock()
		steps := h.steps
		h.steps = []object{}
		return steps, nil
	case "validated":
		h.mu.Lock()
		defer h.mu.Unlock()
		return h.validated, nil
	case "listen":
		started := make(chan struct{})
		go h.listen(c.Fault, sync.OnceFunc(func() { close(started) }))
		<-started
	case "localSet":
		return nil, h.local.Set(c.Collection, c.Key, json.RawMessage(c.Text))
	case "localDelete":
		return nil, h.local.Delete(c.Collection, c.Key)
	case "answer":
		return h.probe.answer(c.Answers), nil
	case "count":
		h.requests.answer.Store(c.Requests)
	case "probes":
		return h.probe.count(), nil
	case "resume":
		close(h.resumed)
	case "confirm":
		h.replica.Confirm(c.Revision)
	case "reject":
		h.replica.Reject(c.Revision, c.Reason)
	case "fail":
		return nil, h.replica.Fail(c.Revision, c.Reason)
	case "close":
		_ = h.replica.Close() // The status has the storage problem.
	case "interrupt":
	default:
		return read(h.replica.Snapshot(), c)
	}
	return nil, nil
}

func (h *handle) open(ctx context.Context, c call) (result any, err error) {
	defer close(h.opened)
	options := changewell.Options{
		URLs: c.URLs, Tenant: c.Tenant, Folder: c.Folder, Inherit: c.Inherit, Rings: c.Rings,
		TokenFile: c.TokenFile, CAFile: c.CA, CertFile: c.Cert, KeyFile: c.Key,
		ClearOnForbidden: c.OnForbidden == "clear",
	}
	if c.WaitForCurrentMs != nil {
		options.WaitForCurrent = cmp.Or(time.Duration(*c.WaitForCurrentMs)*time.Millisecond, changewell.NoWait)
	}
	_ = json.Unmarshal(c.Consumer, &options.Consumer) // The parameter can be missing or false.
	options.Consumer.Disabled = string(c.Consumer) == "false"
	var consumer struct{ Job bool }
	_ = json.Unmarshal(c.Consumer, &consumer)
	options.Job = consumer.Job
	if c.Answers != nil {
		h.probe.answer(c.Answers)
		options.Ready, options.ReadyTimeout = h.probe.check, time.Duration(c.ReadyTimeoutMs)*time.Millisecond
	}
	if c.Requests != "" {
		h.requests.answer.Store(c.Requests)
		options.Requests = h.requests.count
	}
	if *hosts != "" {
		options.Transport = &http.Transport{DialContext: dial}
	}
	if c.RejectText != "" {
		options.Validate = func(candidate *changewell.Snapshot) error { return h.validate(candidate, c.RejectText) }
	}
	switch c.Call {
	case "open":
		h.replica, err = changewell.Open(ctx, options)
	case "connect":
		options.Getenv = func(name string) string { return c.Environment[name] }
		h.replica, err = changewell.Connect(ctx, options)
	default:
		if h.local, err = newLocal(c, options); err == nil {
			h.replica = h.local.Replica
		}
	}
	if err != nil {
		return nil, err
	}
	h.seen = h.replica.Snapshot()
	go h.record()
	return h.status(), nil
}

func newLocal(c call, options changewell.Options) (*changewell.Local, error) {
	if c.File != "" {
		return changewell.NewLocalFromFile(c.File, c.Collection, options)
	}
	values := changewell.Values{}
	for name, texts := range c.Values {
		values[name] = object{}
		for key, text := range texts {
			values[name][key] = json.RawMessage(text)
		}
	}
	return changewell.NewLocal(values, options)
}

func dial(ctx context.Context, network, address string) (net.Conn, error) {
	if _, err := netip.ParseAddrPort(address); err != nil {
		host, port, _ := net.SplitHostPort(address)
		content, _ := os.ReadFile(*hosts)
		words := strings.Fields(string(content))
		at := slices.Index(words, host)
		if at < 1 {
			return nil, fmt.Errorf("unknown host name %s", host)
		}
		address = net.JoinHostPort(words[at-1], port)
	}
	return new(net.Dialer).DialContext(ctx, network, address)
}

func (h *handle) validate(candidate *changewell.Snapshot, rejectText string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.validated = append(h.validated, candidate.Revision())
	for _, each := range candidate.Changes(nil) {
		if each.Value.Text == rejectText {
			return fmt.Errorf("%s/%s is invalid", each.Collection, each.Key)
		}
	}
	return nil
}

func (h *handle) record() {
	for snapshot := range h.replica.Watch(context.Background()) {
		var changes []object
		for _, change := range snapshot.Changes(h.seen) {
			each := object{"type": "delete", "collection": change.Collection, "key": change.Key}
			if !change.Deleted {
				each["type"], each["text"] = "put", change.Value.Text
			}
			changes = append(changes, each)
		}
		h.mu.Lock()
		h.seen = snapshot
		if changes != nil {
			h.steps = append(h.steps, object{"revision": snapshot.Revision(), "changes": changes})
		}
		h.mu.Unlock()
	}
}

func (h *handle) waitForRecorder() {
	for ; ; time.Sleep(time.Millisecond) {
		h.mu.Lock()
		seen := h.seen
		h.mu.Unlock()
		if len(h.replica.Snapshot().Changes(seen)) == 0 {
			return
		}
	}
}

func (h *handle) listen(fault string, onStart func()) {
	var last *changewell.Snapshot
	defer func() {
		if recover() == nil || fault != "throwOnBad" {
			return
		}
		// A panic ends the loop, so the program starts a new one after the next change.
		for h.ctx.Err() == nil && len(h.replica.Snapshot().Changes(last)) == 0 {
			time.Sleep(10 * time.Millisecond)
		}
		go h.listen(fault, onStart)
	}()
	for last = range h.replica.Watch(h.ctx) {
		onStart()
		isBad := slices.ContainsFunc(last.Changes(nil), func(c changewell.Change) bool { return c.Value.Text == `"bad"` })
		switch {
		case fault == "throw":
			panic("this listener always fails")
		case fault == "throwOnBad" && isBad:
			panic("cannot apply bad")
		case fault == "hangOnBad" && isBad:
			<-h.resumed
		case fault == "block" || fault == "slow":
			time.Sleep(5 * time.Second)
		}
	}
}

func (h *handle) status() object {
	status := h.replica.Status()
	result := object{
		"state": status.State, "revision": status.Revision, "problem": describe(status.Problem),
		"confirmedAt": nil, "storageProblem": nil,
	}
	if !status.ConfirmedAt.IsZero() {
		result["confirmedAt"] = status.ConfirmedAt
	}
	if status.StorageProblem != nil {
		result["storageProblem"] = status.StorageProblem.Error()
	}
	return result
}

func read(snapshot *changewell.Snapshot, c call) (any, error) {
	decoded := func(key string) (data any) {
		value, _ := snapshot.Get(c.Collection, key)
		_ = value.Decode(&data)
		return data
	}
	switch c.Call {
	case "dump":
		return dump(snapshot), nil
	case "get":
		if _, exists := snapshot.Get(c.Collection, c.Key); !exists {
			return nil, nil
		}
		return object{"value": decoded(c.Key)}, nil
	case "index":
		keys := []string{}
		for key := range snapshot.All(c.Collection) {
			if data, _ := decoded(key).(object); reflect.DeepEqual(data[c.Member], c.Value) {
				keys = append(keys, key)
			}
		}
		return keys, nil
	case "mutate":
		clear(decoded(c.Key).(object))
		if len(decoded(c.Key).(object)) == 0 {
			return "changed", nil
		}
		return "rejected", nil
	}
	return nil, fmt.Errorf("unknown call %s", c.Call)
}

func dump(snapshot *changewell.Snapshot) object {
	type entry struct {
		Text      string `json:"text"`
		Revision  int64  `json:"revision"`
		Timestamp int64  `json:"timestamp"`
		From      string `json:"from,omitempty"`
		ExpiresAt int64  `json:"expiresAt,omitempty"`
		Lease     string `json:"lease,omitempty"`
	}
	collections := object{}
	for _, name := range snapshot.Collections() {
		entries := object{}
		for key, v := range snapshot.All(name) {
			entries[key] = entry{v.Text, v.Revision, v.Timestamp.UnixMilli(), v.From, max(0, v.ExpiresAt.UnixMilli()), v.Lease}
		}
		collections[name] = entries
	}
	return object{"revision": snapshot.Revision(), "collections": collections}
}
