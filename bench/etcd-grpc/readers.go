package main

import (
	"bufio"
	"bytes"
	"context"
	"log"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const deliveryTimeout = 10 * time.Minute

// watch opens a connection, and returns when the server has confirmed the watch. It calls onChange for each later
// change of key(0), until the context ends.
type watch func(ctx context.Context, job job, onChange func())

// readers are the open streams of one server. They stay open between jobs.
type readers struct {
	watch    watch
	put      func(n int)
	count    int
	arrivals chan time.Time
	cancel   context.CancelFunc
}

// connect opens job.Readers streams, job.Callers at a time. Each needs a full TLS handshake.
func (r *readers) connect(job job) result {
	ctx, cancel := context.WithCancel(context.Background())
	arrivals := make(chan time.Time, job.Readers)
	r.count, r.arrivals, r.cancel = job.Readers, arrivals, cancel
	latencies := make([]time.Duration, job.Readers)
	var started atomic.Int64
	from := time.Now()
	inParallel(job.Callers, func(int) {
		for n := int(started.Add(1)); n <= job.Readers; n = int(started.Add(1)) {
			start := time.Now()
			r.watch(ctx, job, func() { arrivals <- time.Now() })
			latencies[n-1] = time.Since(start)
		}
	})
	return summarize(latencies, time.Since(from))
}

// deliver writes job.Changes values, each when all readers have the previous one.
func (r *readers) deliver(job job) result {
	var latencies []time.Duration
	from := time.Now()
	for range job.Changes {
		start, timeout := time.Now(), time.After(deliveryTimeout)
		r.put(0)
		for missing := r.count; missing > 0; missing-- {
			select {
			case arrival := <-r.arrivals:
				latencies = append(latencies, arrival.Sub(start))
			case <-timeout:
				log.Fatalf("%d readers of %s did not get a change", missing, job.Server)
			}
		}
	}
	return summarize(latencies, time.Since(from))
}

func (r *readers) disconnect() result {
	r.cancel()
	return result{Responses: r.count}
}

func summarize(latencies []time.Duration, elapsed time.Duration) result {
	slices.Sort(latencies)
	return result{
		PerSecond: float64(len(latencies)) / elapsed.Seconds(),
		Responses: len(latencies),
		P50Ms:     quantile(latencies, 0.5),
		P99Ms:     quantile(latencies, 0.99),
	}
}

func watchEtcd(port string) watch {
	return func(ctx context.Context, _ job, onChange func()) {
		client := connectToEtcd(port)
		responses := client.Watch(ctx, "key-", clientv3.WithPrefix(), clientv3.WithCreatedNotify())
		if first := <-responses; !first.Created {
			log.Fatal("etcd did not create a watch: ", first.Err())
		}
		go func() {
			defer client.Close()
			for response := range responses {
				for range response.Events {
					onChange()
				}
			}
		}()
	}
}

func watchChangewell(port string) watch {
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: clientTLS}}
	watched := []byte(key(0))
	return func(ctx context.Context, job job, onChange func()) {
		request, err := newRequest("GET", port, "/changes?since=now&"+job.Filter, "", []string{"accept", "application/x-ndjson"})
		check(err)
		response, err := client.Do(request.WithContext(ctx))
		check(err)
		if response.StatusCode != http.StatusOK {
			log.Fatal("Changewell did not open a stream: ", response.Status)
		}
		go func() {
			defer response.Body.Close()
			for lines := bufio.NewScanner(response.Body); lines.Scan(); {
				if bytes.Contains(lines.Bytes(), watched) {
					onChange()
				}
			}
		}()
	}
}
