package changewell

import (
	"math/rand/v2"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
)

const learntMax = 32

// nodes chooses the node for all requests. Only the follower may call methods other than current.
type nodes struct {
	onlyConfigured bool
	configured     []address // the first one was used last
	learnt         []address // the first one is the next to try
	inUse          atomic.Pointer[address]
	clusterID      string // the cluster of the copy
	triesLeft      int    // the attempts on configured URLs before the next learnt address
}

func (n *nodes) current() address { return *n.inUse.Load() }

// skip continues with the next node. Each configured URL gets an attempt before each learnt
// address, because those are often unreachable behind a load balancer.
func (n *nodes) skip() {
	if n.triesLeft == 0 && len(n.learnt) > 0 {
		node := n.learnt[0]
		n.learnt, n.triesLeft = rotated(n.learnt, 1), len(n.configured)
		n.inUse.Store(&node)
		return
	}
	n.triesLeft = max(0, n.triesLeft-1)
	n.use(n.configured[1%len(n.configured)])
}

// other returns another configured node at random, or the only one.
func (n *nodes) other() address {
	if n.current().clusterID != "" || len(n.configured) == 1 {
		return n.configured[rand.N(len(n.configured))]
	}
	return n.configured[1+rand.N(len(n.configured)-1)]
}

// use continues with a configured node.
func (n *nodes) use(node address) {
	n.configured = rotated(n.configured, slices.Index(n.configured, node))
	n.inUse.Store(&node)
}

// arrive notes that a node has sent the copy. It forgets the addresses of another cluster.
func (n *nodes) arrive(clusterID string) {
	if clusterID != n.clusterID {
		n.clusterID, n.learnt = clusterID, nil
	}
	n.triesLeft = len(n.configured)
}

// learn replaces the learnt addresses. They get the scheme and the credentials of the reporter.
func (n *nodes) learn(reporter address, clusterID string, members []string) {
	if n.onlyConfigured || clusterID == "" || clusterID != n.clusterID {
		return
	}
	scheme, _, _ := strings.Cut(reporter.base, ":")
	n.learnt = nil
	for _, at := range rand.Perm(len(members)) {
		node, err := parseAddress(scheme + "://" + members[at])
		isConfigured := slices.ContainsFunc(n.configured, func(each address) bool { return each.base == node.base })
		// The loopback address of a remote node would lead to another program on this host.
		if err != nil || isConfigured || isOwnHost(node) && !isOwnHost(reporter) {
			continue
		}
		node.authorization, node.clusterID = reporter.authorization, clusterID
		n.learnt = append(n.learnt, node)
	}
	n.learnt = n.learnt[:min(learntMax, len(n.learnt))]
}

func isOwnHost(node address) bool {
	parsed, err := url.Parse(node.base)
	if err != nil {
		return false
	}
	if ip, err := netip.ParseAddr(parsed.Hostname()); err == nil {
		return ip.Unmap().IsLoopback() || ip.IsUnspecified()
	}
	return strings.HasSuffix("."+strings.TrimSuffix(parsed.Hostname(), "."), ".localhost")
}

func rotated(list []address, first int) []address { return slices.Concat(list[first:], list[:first]) }
