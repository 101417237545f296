package main

import (
	"bufio"
	"context"
	"encoding/json"
	"os"
	"sync"
	"time"

	"changewell"
)

// delays measures the time from the timestamp of each change until a replica has it.
type delays struct {
	mu       sync.Mutex
	replicas map[*changewell.Replica]bool // true while a replica is current
	counts   counts
}

type counts struct {
	Deliveries int   `json:"deliveries"`
	Late       int   `json:"late"` // more than a second
	SlowestMs  int64 `json:"slowestMs"`
	Breaks     int   `json:"breaks"` // a current replica has become stale
}

func (d *delays) watch(replica *changewell.Replica) {
	d.mu.Lock()
	if d.replicas == nil {
		d.replicas = map[*changewell.Replica]bool{}
	}
	d.replicas[replica] = true
	d.mu.Unlock()
	earlier := replica.Snapshot()
	for snapshot := range replica.Watch(context.Background()) {
		for _, change := range snapshot.Changes(earlier) {
			d.add(time.Since(change.Value.Timestamp))
		}
		earlier = snapshot
	}
}

func (d *delays) add(delay time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.counts.Deliveries++
	d.counts.SlowestMs = max(d.counts.SlowestMs, delay.Milliseconds())
	if delay > time.Second {
		d.counts.Late++
	}
}

// serve prints and resets the counts for each line of the standard input.
func (d *delays) serve() {
	go func() {
		for range time.Tick(100 * time.Millisecond) {
			d.countBreaks()
		}
	}()
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		d.mu.Lock()
		_ = json.NewEncoder(os.Stdout).Encode(d.counts)
		d.counts = counts{}
		d.mu.Unlock()
	}
}

func (d *delays) countBreaks() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for replica, wasCurrent := range d.replicas {
		isCurrent := replica.Status().State == changewell.Current
		if wasCurrent && !isCurrent {
			d.counts.Breaks++
		}
		d.replicas[replica] = isCurrent
	}
}
