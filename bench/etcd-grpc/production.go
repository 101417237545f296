package main

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
)

const listSize = 100

var (
	// clientTLS is nil for plain connections.
	clientTLS    *tls.Config
	hasRequestID bool
	requests     atomic.Uint64
)

// loadTLS reads the files of `changewell certs`.
func loadTLS(folder string) *tls.Config {
	pair, err := tls.LoadX509KeyPair(filepath.Join(folder, "client.pem"), filepath.Join(folder, "client.key"))
	check(err)
	authority, err := os.ReadFile(filepath.Join(folder, "ca.pem"))
	check(err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority)
	return &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: roots}
}

// newRequest creates a request to Changewell. headers has names and values in turn.
func newRequest(method, port, path, body string, headers []string) (*http.Request, error) {
	scheme := "http"
	if clientTLS != nil {
		scheme = "https"
	}
	request, err := http.NewRequest(method, scheme+"://127.0.0.1:"+port+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	for i := 0; i < len(headers); i += 2 {
		request.Header.Set(headers[i], headers[i+1])
	}
	if hasRequestID {
		request.Header.Set("x-request-id", strconv.FormatUint(requests.Add(1), 16))
	}
	return request, nil
}

// mixed sends 80% gets, 10% lists and 10% puts. The puts change the listed keys.
func mixed(server operations) func(n int) {
	return func(n int) {
		scattered := n / 10 * 7919
		switch n % 10 {
		case 0:
			server["put"](scattered)
		case 5:
			server["list"](n / 10)
		default:
			server["get"](scattered + n%10*listSize)
		}
	}
}

// prefix selects listSize keys.
func prefix(n int) string {
	return fmt.Sprintf("key-%04d", n%(keyCount/listSize))
}

// unusedKey returns a different key for each call, in no particular order.
func unusedKey() string {
	return fmt.Sprintf("created-%08x", uint32(newKeys.Add(1))*2654435761)
}
