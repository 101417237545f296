// Fleet opens many replicas for the benchmark suite "consumers", and runs until it is killed.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"time"

	"changewell"
)

func main() {
	url := flag.String("url", "", "URL of a node")
	count := flag.Int("count", 1, "number of replicas")
	gap := flag.Duration("gap", time.Millisecond, "time between the starts of two replicas")
	flag.Parse()

	ticks := time.Tick(*gap)
	opening := make(chan struct{}, 32)
	for at := range *count {
		<-ticks
		opening <- struct{}{}
		options := changewell.Options{URLs: []string{*url}, Tenant: "bench", Inherit: true}
		options.Consumer.Name = fmt.Sprintf("service-%d", at%100)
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
