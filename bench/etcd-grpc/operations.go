package main

import (
	"context"
	"encoding/json"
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
)

// operations has the same names for each server. An operation sends one request, and n selects its keys.
// The program exits if a request fails.
type operations map[string]func(n int)

func etcd(port, value string) operations {
	client := connectToEtcd(port)
	ctx := context.Background()
	return operations{
		"put": func(n int) {
			_, err := client.Put(ctx, key(n), value)
			check(err)
		},
		"expiring": func(n int) {
			lease, err := client.Grant(ctx, ttlSeconds)
			check(err)
			_, err = client.Put(ctx, key(n), value, clientv3.WithLease(lease.ID))
			check(err)
		},
		"renew":       renewals(func() func() { return grantInEtcd(client) }),
		"renew-apart": renewals(func() func() { return grantInEtcd(connectToEtcd(port)) }),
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
		"list": func(n int) {
			response, err := client.Get(ctx, prefix(n), clientv3.WithPrefix(), clientv3.WithLimit(listSize))
			check(err)
			if len(response.Kvs) != listSize {
				log.Fatal("etcd lacks keys with the prefix ", prefix(n))
			}
		},
		"create": func(int) {
			key := unusedKey()
			isAbsent := clientv3.Compare(clientv3.CreateRevision(key), "=", 0)
			_, err := client.Txn(ctx).If(isAbsent).Then(clientv3.OpPut(key, value)).Commit()
			check(err)
		},
	}
}

func changewell(port, value string) operations {
	client := &http.Client{Transport: &http.Transport{
		// Keeps all connections open between two jobs, but closes them before the server does.
		MaxIdleConnsPerHost: 1000,
		IdleConnTimeout:     30 * time.Second,
		TLSClientConfig:     clientTLS,
	}}
	sendAs := func(contentType, method, path, body string, headers ...string) []byte {
		request, err := newRequest(method, port, path, body, headers)
		check(err)
		if body != "" {
			request.Header.Set("content-type", contentType)
		}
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
	ttl := fmt.Sprintf(`"ttlSeconds":%d`, ttlSeconds)
	return operations{
		"put":      func(n int) { send("PUT", keys+key(n), `{"data":`+value+`}`) },
		"expiring": func(n int) { send("PUT", keys+key(n), `{"data":`+value+`,`+ttl+`}`) },
		"renew": renewals(func() func() {
			var lease struct{ ID string }
			check(json.Unmarshal(sendAs("application/json", "POST", "/leases", "{"+ttl+"}"), &lease))
			return func() { send("POST", "/leases/"+lease.ID+"/renew", "") }
		}),
		"batch": func(n int) {
			send("POST", "/changes", `{"changes":[`+strings.Join(changes(n, batchSize), ",")+`]}`)
		},
		"get": func(n int) { send("GET", keys+key(n), "") },
		"list": func(n int) {
			page := sendAs("application/json", "GET", fmt.Sprintf("%s?limit=%d&prefix=%s", keys[:len(keys)-1], listSize, prefix(n)), "")
			if len(page) < listSize*len(value) {
				log.Fatal("Changewell lacks keys with the prefix ", prefix(n))
			}
		},
		"create": func(int) {
			sendAs("application/json", "PUT", keys+unusedKey(), `{"data":`+value+`}`, "if-none-match", "*")
		},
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

func connectToEtcd(port string) *clientv3.Client {
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{"127.0.0.1:" + port}, TLS: clientTLS})
	check(err)
	return client
}
