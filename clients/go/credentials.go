package changewell

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
)

var tokenPattern = regexp.MustCompile(`^[!-~]+$`)

// tokenSource has a fixed token, or the last valid content of a file.
type tokenSource struct {
	path string
	mu   sync.Mutex
	last string
}

func (t *tokenSource) read() (string, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.path == "" {
		return t.last, nil
	}
	content, err := os.ReadFile(t.path)
	token := strings.TrimSpace(strings.TrimPrefix(string(content), "\uFEFF"))
	if err == nil && tokenPattern.MatchString(token) {
		t.last = token
	}
	if t.last == "" {
		err = cmp.Or(err, errors.New("the file must contain only the token, as one line of ASCII text"))
		return "", errorf("UNREACHABLE", "The token in %s cannot be read: %w", t.path, err)
	}
	return t.last, nil
}

func (t *tokenSource) differsFrom(token string) bool {
	current, _ := t.read()
	return current != token
}

// newTransport returns a transport with the current content of the PEM files.
func newTransport(options *Options, isReconnecting bool) (*http.Transport, error) {
	transport := &http.Transport{}
	if options.Transport != nil {
		transport = options.Transport.Clone()
	}
	// A handshake continues after its request is cancelled, so it needs its own limit.
	if len(options.URLs) == 1 {
		transport.TLSHandshakeTimeout = cmp.Or(transport.TLSHandshakeTimeout, onlyHandshakeTimeout)
	}
	transport.TLSHandshakeTimeout = cmp.Or(transport.TLSHandshakeTimeout, headersTimeout)
	transport.DisableKeepAlives = false
	// A proxy that compresses a feed would hold its lines back.
	transport.DisableCompression = true
	config := cmp.Or(transport.TLSClientConfig, &tls.Config{})
	transport.TLSClientConfig = config
	// A clone can offer HTTP/2 that it cannot speak: https://go.dev/issue/39302. With HTTP/2,
	// the end of a silent request would also leave its dead connection in the pool.
	transport.Protocols = new(http.Protocols)
	transport.Protocols.SetHTTP1(true)
	transport.TLSNextProto = nil
	config.NextProtos = slices.DeleteFunc(slices.Clone(config.NextProtos), func(name string) bool { return name == "h2" })
	// A node with thousands of new connections then serves its other callers first.
	mark := "changewell-start"
	if isReconnecting {
		mark = "changewell-reconnect"
	}
	config.NextProtos = slices.Concat(config.NextProtos, []string{"http/1.1", mark})
	if options.CAFile != "" {
		pem, err := os.ReadFile(options.CAFile)
		if err != nil {
			return nil, fmt.Errorf("cannot read CAFile: %w", err)
		}
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("CAFile %s contains no PEM certificate", options.CAFile)
		}
	}
	if options.CertFile != "" {
		certificate, err := tls.LoadX509KeyPair(options.CertFile, options.KeyFile)
		if err != nil {
			return nil, fmt.Errorf("cannot read CertFile and KeyFile: %w", err)
		}
		config.Certificates = []tls.Certificate{certificate}
	}
	return transport, nil
}
