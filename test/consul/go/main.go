// Calls the key-value API with Consul's Go client, and prints the results. CONSUL_HTTP_ADDR names the server.
package main

import (
	"fmt"
	"time"

	"github.com/hashicorp/consul/api"
)

func must[T any](value T, _ any, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	client, err := api.NewClient(api.DefaultConfig())
	kv := must(client, nil, err).KV()
	fmt.Println("create:", must(kv.CAS(&api.KVPair{Key: "go/a/b", Value: []byte{0, 255}, Flags: 1<<64 - 1}, nil)))
	fmt.Println("create again:", must(kv.CAS(&api.KVPair{Key: "go/a/b"}, nil)))
	pair := must(kv.Get("go/a/b", &api.QueryOptions{RequireConsistent: true}))
	fmt.Println("get:", pair.Value, pair.Flags)
	fmt.Println("keys:", must(kv.Keys("go/", "/", &api.QueryOptions{AllowStale: true})))

	pairs, meta, err := kv.List("go/", nil)
	fmt.Println("list:", len(must(pairs, meta, err)), meta.KnownLeader)
	deleted := make(chan bool)
	go func() { deleted <- must(kv.DeleteCAS(pair, nil)) }()
	pairs, next, err := kv.List("go/", &api.QueryOptions{WaitIndex: meta.LastIndex, WaitTime: time.Minute})
	fmt.Println("watch:", len(must(pairs, next, err)), next.LastIndex > meta.LastIndex, <-deleted)

	_, _, err = client.Session().Create(nil, nil)
	fmt.Println("session:", err)
}
