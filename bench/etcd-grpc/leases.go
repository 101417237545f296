package main

import (
	"context"
	"log"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// ttlSeconds is so long that nothing expires during a benchmark.
const ttlSeconds = 3600

// renewals returns an operation that renews a lease which no other caller uses at the moment. grant creates a lease,
// and returns the function that renews it.
func renewals(grant func() func()) func(n int) {
	unused := make(chan func(), 1000)
	return func(int) {
		var renew func()
		select {
		case renew = <-unused:
		default:
			renew = grant()
		}
		renew()
		unused <- renew
	}
}

// grantInEtcd renews through a keep-alive stream that stays open. KeepAlive of the client chooses the time of each
// renewal itself, and KeepAliveOnce opens a stream for each renewal.
func grantInEtcd(client *clientv3.Client) func() {
	ctx := context.Background()
	lease, err := client.Grant(ctx, ttlSeconds)
	check(err)
	stream, err := etcdserverpb.NewLeaseClient(client.ActiveConnection()).LeaseKeepAlive(ctx)
	check(err)
	return func() {
		check(stream.Send(&etcdserverpb.LeaseKeepAliveRequest{ID: int64(lease.ID)}))
		response, err := stream.Recv()
		check(err)
		if response.TTL <= 0 {
			log.Fatal("etcd does not have the lease ", lease.ID)
		}
	}
}
