// Fleet opens many replicas for the benchmark suites "consumers", "idle-requests" and "rush", and runs until it is killed.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"log/slog"
	"strings"
	"time"

	"changewell"
)

func main() {
	url := flag.String("url", "", "URLs of nodes, separated by commas")
	watch := flag.Bool("watch", false, "print the delays for each line of the standard input")
	count := flag.Int("count", 1, "number of replicas")
	gap := flag.Duration("gap", time.Millisecond, "time between the starts of two replicas")
	atOnce := flag.Int("at-once", 32, "number of replicas that open at the same time")
	certs := flag.String("certs", "", "folder with ca.pem, client.pem and client.key")
	requests := flag.Bool("requests", false, "report request counters")
	flag.Parse()

	var seen delays
	start := time.Now()
	opening := make(chan struct{}, *atOnce)
	for at := range *count {
		time.Sleep(time.Until(start.Add(time.Duration(at) * *gap)))
		opening <- struct{}{}
		options := changewell.Options{URLs: strings.Split(*url, ","), Tenant: "bench", Inherit: true}
		options.Consumer.Name = fmt.Sprintf("service-%d", at%100)
		// Among thousands of replicas in one process, two can draw the same random name.
		options.Consumer.Instance = fmt.Sprintf("replica-%08d", at)
		options.Logger = slog.New(slog.DiscardHandler)
		if *requests {
			options.Requests = func() (changewell.RequestCounts, bool) {
				total := 100_000 + time.Since(start).Milliseconds()
				return changewell.RequestCounts{Total: total, Failed: total / 500, Refused: total / 50, Slow: total / 200}, true
			}
		}
		if *certs != "" {
			options.CAFile, options.CertFile, options.KeyFile = *certs+"/ca.pem", *certs+"/client.pem", *certs+"/client.key"
		}
		go func() {
			replica, err := changewell.Open(context.Background(), options)
			if err != nil {
				log.Fatal(err)
			}
			<-opening
			if *watch {
				seen.watch(replica)
			}
		}()
	}
	// All places are free when the last replica is open.
	for range cap(opening) {
		opening <- struct{}{}
	}
	fmt.Println("open")
	if *watch {
		seen.serve()
	}
	select {}
}
