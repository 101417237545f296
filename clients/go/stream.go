package changewell

import (
	"context"
	"io"
	"time"
)

// stream is the open feed of a tenant, in the body of a response or on a WebSocket.
type stream struct {
	io.Reader
	close    func()
	tenantID string
	socket   *socket // nil for a body
}

func newStream(body io.ReadCloser, tenantID string) *stream {
	return &stream{Reader: body, close: func() { body.Close() }, tenantID: tenantID, socket: socketOf(body)}
}

// within limits the time to open a stream, but not its life.
func within(ctx context.Context, timeout time.Duration, open func(context.Context) (*stream, error)) (*stream, error) {
	ctx, cancel := context.WithCancel(ctx)
	timer := time.AfterFunc(timeout, cancel)
	opened, err := open(ctx)
	if !timer.Stop() && err == nil {
		err = context.DeadlineExceeded
	}
	if err != nil {
		cancel()
		return nil, err
	}
	closeBody := opened.close
	opened.close = func() {
		closeBody()
		cancel()
	}
	return opened, nil
}
