package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	keyCount  = 10_000
	batchSize = 100
	bulkSize  = 16
)

// operations has the same names for each server, but etcd has no "bulk". An operation sends one request, and n selects
// its keys. The program exits if a request fails.
type operations map[string]func(n int)

func etcd(port, value string) operations {
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{"127.0.0.1:" + port}})
	check(err)
	ctx := context.Background()
	return operations{
		"put": func(n int) {
			_, err := client.Put(ctx, key(n), value)
			check(err)
		},
		"batch": func(n int) {
			puts := make([]clientv3.Op, batchSize)
			for i := range puts {
				puts[i] = clientv3.OpPut(key(n*batchSize+i), value)
			}
			_, err := client.Txn(ctx).Then(puts...).Commit()
			check(err)
		},
		"get": func(n int) {
			response, err := client.Get(ctx, key(n))
			check(err)
			if response.Count == 0 {
				log.Fatal("etcd does not have the key ", key(n))
			}
		},
	}
}

func changewell(port, value string) operations {
	client := &http.Client{Transport: &http.Transport{
		// Keeps all connections open between two jobs, but closes them before the server does.
		MaxIdleConnsPerHost: 1000,
		IdleConnTimeout:     30 * time.Second,
	}}
	sendAs := func(contentType, method, path, body string) []byte {
		request, err := http.NewRequest(method, "http://127.0.0.1:"+port+path, strings.NewReader(body))
		check(err)
		request.Header.Set("content-type", contentType)
		response, err := client.Do(request)
		check(err)
		defer response.Body.Close()
		text, err := io.ReadAll(response.Body)
		check(err)
		if response.StatusCode > 299 {
			log.Fatalf("%s %s failed with status %d: %s", method, path, response.StatusCode, text)
		}
		return text
	}
	send := func(method, path, body string) { sendAs("application/json", method, path, body) }
	changes := func(n, count int) []string {
		all := make([]string, count)
		for i := range all {
			all[i] = fmt.Sprintf(`{"tenant":"bench","collection":"values","key":"%s","data":%s}`, key(n*count+i), value)
		}
		return all
	}
	keys := "/tenants/bench/collections/values/keys/"
	return operations{
		"put": func(n int) { send("PUT", keys+key(n), `{"data":`+value+`}`) },
		"batch": func(n int) {
			send("POST", "/changes", `{"changes":[`+strings.Join(changes(n, batchSize), ",")+`]}`)
		},
		"bulk": func(n int) {
			outcomes := sendAs("application/x-ndjson", "POST", "/changes", strings.Join(changes(n, bulkSize), "\n")+"\n")
			if bytes.Count(outcomes, []byte(`{"revision":`)) != bulkSize {
				log.Fatalf("a bulk write failed: %s", outcomes)
			}
		},
		"get": func(n int) { send("GET", keys+key(n), "") },
	}
}

var (
	hasNewKeys bool
	newKeys    atomic.Uint64
)

func key(n int) string {
	if hasNewKeys {
		return fmt.Sprintf("new-%09d", newKeys.Add(1))
	}
	return fmt.Sprintf("key-%06d", n%keyCount)
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
