package changewell

import (
	"bytes"
	"cmp"
	"context"
	secure "crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptrace"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

const (
	headersTimeout = 20 * time.Second // a node can wait 10 seconds for the requested revision
	// In a rush, a handshake can wait long. With only one URL, another attempt would only add work.
	onlyHandshakeTimeout = 90 * time.Second
	heartbeatDefault     = 15 * time.Second
	heartbeatGrace       = 10 * time.Second
	retryAfterMax        = 5 * time.Minute
	documentBytesMax     = 1 << 20
	clusterHeader        = "Changewell-Cluster-Id"
	heartbeatHeader      = "Changewell-Heartbeat-Seconds"
)

// client sends all requests to the same node, until the follower moves on.
type client struct {
	options *Options
	token   tokenSource
	nodes   nodes
	// consumerID links the streams to the reports, so that nodes notice when the process ends.
	consumerID string
	// isReconnecting is true after a pause of the follower, unless the program waits for its first copy.
	isReconnecting atomic.Bool
	// reports keeps a connection while the stream is not a WebSocket, because all replicas report at once
	// after a write. Only the reporter uses it.
	reports connection
	// reads saves TLS handshakes within one attempt of the follower.
	reads connection
}

func newClient(options *Options) (*client, error) {
	switch {
	case len(options.URLs) == 0 || options.Tenant == "":
		return nil, errorf("INVALID_OPTION", "Set the options URLs and Tenant.")
	case options.Token != "" && options.TokenFile != "":
		return nil, errorf("INVALID_OPTION", "Set only one of the options Token and TokenFile.")
	case (options.CertFile == "") != (options.KeyFile == ""):
		return nil, errorf("INVALID_OPTION", "Set both options CertFile and KeyFile, or neither.")
	}
	c := &client{options: options}
	c.nodes.onlyConfigured = options.OnlyConfiguredURLs
	if !options.Consumer.Disabled {
		c.consumerID = secure.Text()
	}
	c.token.path, c.token.last = options.TokenFile, strings.TrimSpace(options.Token)
	for _, text := range options.URLs {
		node, err := parseAddress(text)
		if err != nil {
			return nil, err
		}
		if options.user != "" {
			node.authorization = basicAuthorization(options.user)
		}
		// A random order spreads the replicas over the cluster.
		c.nodes.configured = slices.Insert(c.nodes.configured, rand.N(len(c.nodes.configured)+1), node)
	}
	c.nodes.use(c.nodes.configured[0])
	return c, nil
}

// call decodes a JSON response into result.
func (c *client) call(ctx context.Context, path string, body []byte, result any) error {
	response, err := c.send(ctx, c.nodes.current(), path, http.Header{"Accept": {"application/json"}}, body)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if err := json.NewDecoder(io.LimitReader(response.Body, documentBytesMax)).Decode(result); err != nil {
		return errorf("INVALID_RESPONSE", "The response for %s is damaged: %w", path, err)
	}
	return nil
}

// send returns a successful response. A request with a body is a POST. Redirects are errors.
func (c *client) send(
	ctx context.Context, node address, path string, header http.Header, body []byte,
) (*http.Response, error) {
	token, err := c.token.read()
	if err != nil {
		return nil, err
	}
	kept := &c.reads
	if body != nil {
		kept = &c.reports
	}
	if err := c.checkCluster(ctx, kept, node); err != nil {
		return nil, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, node.base+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header = header
	if c.consumerID != "" {
		request.Header.Set("Changewell-Consumer", c.consumerID)
	}
	if body != nil {
		request.Method = http.MethodPost
		request.Header.Set("Content-Type", "application/json")
	}
	if token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	} else if node.authorization != "" {
		request.Header.Set("Authorization", node.authorization)
	}
	response, err := c.exchange(kept, request)
	if err != nil {
		return nil, errorf("UNREACHABLE", "The request to %s failed: %w%s", node.base, err, hintFor(err, request))
	}
	if response.StatusCode >= 300 {
		defer response.Body.Close()
		return nil, errorOf(response)
	}
	if s := socketOf(response.Body); s != nil {
		s.token = token
	}
	return response, nil
}

// checkCluster makes sure that a learnt address leads to the cluster that has reported it.
// The next request uses the same connection.
func (c *client) checkCluster(ctx context.Context, kept *connection, node address) error {
	if node.clusterID == "" {
		return nil
	}
	// Every error response has the cluster id. The path does not exist, so the request needs no credentials.
	request, err := http.NewRequestWithContext(ctx, http.MethodHead, node.base+"/cluster-id", nil)
	if err != nil {
		return err
	}
	response, err := c.exchange(kept, request)
	if err == nil {
		defer response.Body.Close()
		if response.Header.Get(clusterHeader) != node.clusterID {
			err = errors.New("the address does not belong to cluster " + node.clusterID + ", which has reported it")
		} else if response.Close {
			err = errors.New("the node closes its connections")
		}
	}
	if err != nil {
		return errorf("UNREACHABLE", "The request to %s failed: %w", node.base, err)
	}
	return nil
}

// exchange ends a request whenever its node is silent for too long.
func (c *client) exchange(kept *connection, request *http.Request) (*http.Response, error) {
	transport, err := kept.open(c.options, c.isReconnecting.Load())
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancelCause(request.Context())
	timer := time.AfterFunc(headersTimeout, func() { cancel(errors.New("the node has sent no data for too long")) })
	defer timer.Stop()
	// A handshake can outlast the request that has started it.
	var isAnswered atomic.Bool
	restart := func(timeout time.Duration) {
		if !isAnswered.Load() {
			timer.Reset(timeout)
		}
	}
	response, err := transport.RoundTrip(request.WithContext(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		TLSHandshakeStart: func() { restart(transport.TLSHandshakeTimeout) },
		TLSHandshakeDone:  func(tls.ConnectionState, error) { restart(headersTimeout) },
	})))
	isAnswered.Store(true)
	if err == nil && response.StatusCode == http.StatusSwitchingProtocols {
		err = openSocket(ctx, response)
	}
	if err != nil {
		cancel(nil)
		return nil, err
	}
	heartbeat := cmp.Or(secondsIn(response, heartbeatHeader), heartbeatDefault)
	response.Body = &watchedBody{response.Body, timer, heartbeat + heartbeatGrace, ctx, cancel}
	return response, nil
}

// connection stays open between the requests of one goroutine.
type connection struct {
	transport      *http.Transport
	isReconnecting bool
}

func (c *connection) open(options *Options, isReconnecting bool) (_ *http.Transport, err error) {
	if c.transport == nil || c.isReconnecting != isReconnecting {
		c.close()
		c.isReconnecting = isReconnecting
		c.transport, err = newTransport(options, isReconnecting)
	}
	return c.transport, err
}

// close makes the next request read the PEM files and connect again.
func (c *connection) close() {
	if c.transport != nil {
		c.transport.CloseIdleConnections()
		c.transport = nil
	}
}

type watchedBody struct {
	body    io.ReadCloser
	timer   *time.Timer
	silence time.Duration
	ctx     context.Context
	cancel  context.CancelCauseFunc
}

// socketOf returns nil unless the body of a response is a WebSocket.
func socketOf(body io.ReadCloser) *socket {
	s, _ := body.(*watchedBody).body.(*socket)
	return s
}

func (w *watchedBody) Read(buffer []byte) (int, error) {
	w.timer.Reset(w.silence)
	defer w.timer.Stop()
	count, err := w.body.Read(buffer)
	if err != nil && err != io.EOF {
		// A WebSocket only reports that it was closed.
		err = cmp.Or(context.Cause(w.ctx), err)
	}
	return count, err
}

func (w *watchedBody) Close() error {
	w.cancel(nil)
	return w.body.Close()
}

func hintFor(err error, request *http.Request) string {
	switch {
	case errors.As(err, &x509.UnknownAuthorityError{}):
		return ". Set CAFile to the CA that has signed the certificate of the node, such as ca.pem."
	case errors.As(err, &tls.RecordHeaderError{}):
		return ". Use http:// instead of https:// in the URL."
	case errors.Is(err, io.EOF) && request.URL.Scheme == "http":
		return ". If the node uses TLS, use https:// instead of http:// in the URL."
	}
	return ""
}

// problemDocument is an error of a node (RFC 9457).
type problemDocument struct {
	Type, Code, Detail, Field string
	Status                    int
}

func (p problemDocument) toError() *Error {
	if p.Code == "INVALID_FIELD" && p.Field == "inherit" {
		return inheritanceUnsupported()
	}
	return &Error{Code: p.Code, Message: p.Detail, status: p.Status}
}

func inheritanceUnsupported() *Error {
	const message = "The node does not support inheritance. Upgrade all nodes, or remove the option Inherit. " +
		"A proxy must forward the response header Changewell-Inherit."
	return &Error{Code: "INHERITANCE_UNSUPPORTED", Message: message, status: 400}
}

func errorOf(response *http.Response) *Error {
	text, _ := io.ReadAll(io.LimitReader(response.Body, documentBytesMax))
	problem := errorf("INVALID_RESPONSE", "Unexpected response with status %d: %.200s", response.StatusCode, text)
	var document problemDocument
	// Proxies can send similar documents, but with another type.
	if json.Unmarshal(text, &document) == nil && strings.HasSuffix(document.Type, "errors#"+document.Code) {
		problem = document.toError()
		problem.clusterID = response.Header.Get(clusterHeader)
	}
	problem.status = response.StatusCode
	problem.retryAfter = min(secondsIn(response, "Retry-After"), retryAfterMax)
	return problem
}

func secondsIn(response *http.Response, header string) time.Duration {
	seconds, _ := strconv.ParseUint(response.Header.Get(header), 10, 31)
	return time.Duration(seconds) * time.Second
}
