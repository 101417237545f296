package changewell

import (
	"slices"
	"testing"
)

func TestTriesTheURLBeforeEachRemoteMember(t *testing.T) {
	proxy := address{base: "https://proxy"}
	n := &nodes{configured: []address{proxy}}
	n.use(proxy)
	n.arrive("1")
	n.learn(proxy, "1", []string{"removed:1"})
	n.learn(proxy, "1", []string{"", "127.0.0.2:1", "localhost:1", "[::1]:1", "0.0.0.0:1", "a:1"})
	n.learn(proxy, "2", []string{"foreign:1"})
	var got []string
	for range 4 {
		n.skip()
		got = append(got, n.current().base)
	}
	if want := []string{proxy.base, "https://a:1", proxy.base, "https://a:1"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestOnlyConfiguredURLsIgnoresTheMembers(t *testing.T) {
	c, err := newClient(&Options{URLs: []string{"https://proxy"}, Tenant: "acme", OnlyConfiguredURLs: true})
	if err != nil {
		t.Fatal(err)
	}
	c.nodes.arrive("1")
	c.nodes.learn(c.nodes.current(), "1", []string{"a:1"})
	if len(c.nodes.learnt) > 0 {
		t.Errorf("has learnt %v", c.nodes.learnt)
	}
}
