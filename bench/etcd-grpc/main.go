// Measures etcd through its official client, and Changewell through HTTP.
//
//	etcd-grpc CHANGEWELL-PORT ETCD-PORT VALUE [CERTIFICATE-FOLDER]
//
// VALUE is the JSON text to write. With a folder, both clients use mutual TLS.
// The program reads jobs as JSON from standard input, and prints a result for each.
package main

import (
	"encoding/json"
	"log"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

type job struct {
	Server        string  `json:"server"`    // "changewell" or "etcd"
	Operation     string  `json:"operation"` // a name in operations, or a method of readers
	HasNewKeys    bool    `json:"hasNewKeys"`
	Callers       int     `json:"callers"`
	HasRequestID  bool    `json:"hasRequestId"`
	WarmupSeconds float64 `json:"warmupSeconds"`
	Seconds       float64 `json:"seconds"`
	Readers       int     `json:"readers"`
	Filter        string  `json:"filter"`
	Changes       int     `json:"changes"`
}

type result struct {
	PerSecond float64 `json:"perSecond"`
	Responses int     `json:"responses"` // including the warm-up
	P50Ms     float64 `json:"p50Ms"`
	P99Ms     float64 `json:"p99Ms"`
}

func main() {
	port, etcdPort, value := os.Args[1], os.Args[2], os.Args[3]
	if len(os.Args) > 4 {
		clientTLS = loadTLS(os.Args[4])
	}
	servers := map[string]operations{"changewell": changewell(port, value), "etcd": etcd(etcdPort, value)}
	for _, server := range servers {
		server["mixed"] = mixed(server)
		// Reads need existing keys.
		for n := range keyCount / batchSize {
			server["batch"](n)
		}
	}
	streams := map[string]*readers{
		"changewell": {watch: watchChangewell(port), put: servers["changewell"]["put"]},
		"etcd":       {watch: watchEtcd(etcdPort), put: servers["etcd"]["put"]},
	}
	jobs, results := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var next job
		if jobs.Decode(&next) != nil {
			return
		}
		if next.Operation == "resume" {
			// After a crash of etcd, a put on the old connection would fail.
			streams["etcd"].put, next.Operation = etcd(etcdPort, value)["put"], "deliver"
		}
		hasNewKeys, hasRequestID = next.HasNewKeys, next.HasRequestID
		if err := results.Encode(dispatch(next, servers[next.Server], streams[next.Server])); err != nil {
			log.Fatal(err)
		}
	}
}

func dispatch(job job, server operations, streams *readers) result {
	switch job.Operation {
	case "connect":
		return streams.connect(job)
	case "deliver":
		return streams.deliver(job)
	case "disconnect":
		return streams.disconnect()
	default:
		return run(job, server[job.Operation])
	}
}

// run starts all callers. Each caller sends its next request when it has received the previous response.
func run(job job, send func(n int)) result {
	var sent atomic.Int64
	sendNext := func() { send(int(sent.Add(1))) }
	// Opens the connections. Under load, a Node.js server accepts new connections slowly.
	inParallel(job.Callers, func(int) { sendNext() })

	from := time.Now().Add(seconds(job.WarmupSeconds))
	until := from.Add(seconds(job.Seconds))
	measured := make([][]time.Duration, job.Callers)
	inParallel(job.Callers, func(caller int) {
		for sentAt := time.Now(); sentAt.Before(until); {
			sendNext()
			now := time.Now()
			if now.After(from) && now.Before(until) {
				measured[caller] = append(measured[caller], now.Sub(sentAt))
			}
			sentAt = now
		}
	})
	latencies := slices.Concat(measured...)
	slices.Sort(latencies)
	return result{
		PerSecond: float64(len(latencies)) / job.Seconds,
		Responses: int(sent.Load()),
		P50Ms:     quantile(latencies, 0.5),
		P99Ms:     quantile(latencies, 0.99),
	}
}

func inParallel(count int, work func(n int)) {
	var group sync.WaitGroup
	for n := range count {
		group.Go(func() { work(n) })
	}
	group.Wait()
}

func seconds(count float64) time.Duration {
	return time.Duration(count * float64(time.Second))
}

// quantile returns a quantile of sorted latencies in milliseconds.
func quantile(sorted []time.Duration, share float64) float64 {
	if len(sorted) == 0 {
		return 0
	}
	return float64(sorted[int(float64(len(sorted))*share)]) / float64(time.Millisecond)
}
