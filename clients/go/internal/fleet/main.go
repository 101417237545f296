// Fleet opens many replicas for the benchmark suites "consumers" and "rush", and runs until it is killed.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"log/slog"
	"time"

	"changewell"
)

func main() {
	url := flag.String("url", "", "URL of a node")
	count := flag.Int("count", 1, "number of replicas")
	gap := flag.Duration("gap", time.Millisecond, "time between the starts of two replicas")
	atOnce := flag.Int("at-once", 32, "number of replicas that open at the same time")
	certs := flag.String("certs", "", "folder with ca.pem, client.pem and client.key")
	flag.Parse()

	start := time.Now()
	opening := make(chan struct{}, *atOnce)
	for at := range *count {
		time.Sleep(time.Until(start.Add(time.Duration(at) * *gap)))
		opening <- struct{}{}
		options := changewell.Options{URLs: []string{*url}, Tenant: "bench", Inherit: true}
		options.Consumer.Name = fmt.Sprintf("service-%d", at%100)
		// Among thousands of replicas in one process, two can draw the same random name.
		options.Consumer.Instance = fmt.Sprintf("replica-%08d", at)
		options.Logger = slog.New(slog.DiscardHandler)
		if *certs != "" {
			options.CAFile, options.CertFile, options.KeyFile = *certs+"/ca.pem", *certs+"/client.pem", *certs+"/client.key"
		}
		go func() {
			if _, err := changewell.Open(context.Background(), options); err != nil {
				log.Fatal(err)
			}
			<-opening
		}()
	}
	// All places are free when the last replica is open.
	for range cap(opening) {
		opening <- struct{}{}
	}
	fmt.Println("open")
	select {}
}
