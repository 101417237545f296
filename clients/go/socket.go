package changewell

import (
	"bufio"
	"context"
	"crypto/rand"
	"crypto/sha1"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"
)

const keySuffix = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"

// A Close frame waits this long for room in the buffer of the connection.
const closeFrameTimeout = 250 * time.Millisecond

// A node closes a WebSocket after a larger message.
const messageBytesMax = 32 << 10

// socket is the WebSocket of a stream. Read returns the lines of the node, without the borders of its messages.
// See docs/internals/websocket.md.
type socket struct {
	token       string // the bearer token of the request
	conn        io.ReadWriteCloser
	frames      *bufio.Reader
	left        uint64 // the unread bytes of the current frame
	text        textCheck
	isInMessage bool // more fragments follow the current frame

	sendMu       sync.Mutex
	hasSentClose bool
	closing      sync.Once
}

func askForSocket(header http.Header) {
	header.Set("Connection", "Upgrade")
	// With the canonical name, net/http would not use the open connection.
	header["upgrade"] = []string{"websocket"}
	header.Set("Sec-WebSocket-Version", "13")
	header.Set("Sec-WebSocket-Key", base64.StdEncoding.EncodeToString(randomBytes(16)))
}

// acceptsUpgrade checks a response with status 101 (RFC 6455, section 4.1). net/http checks the header Connection.
func acceptsUpgrade(response *http.Response) bool {
	hash := sha1.New()
	// With GODEBUG=fips140=only, this write fails, and the replica uses a plain stream. sha1.Sum would panic.
	if _, err := io.WriteString(hash, response.Request.Header.Get("Sec-WebSocket-Key")+keySuffix); err != nil {
		return false
	}
	header := response.Header
	return strings.EqualFold(header.Get("Upgrade"), "websocket") &&
		header.Get("Sec-WebSocket-Accept") == base64.StdEncoding.EncodeToString(hash.Sum(nil)) &&
		header.Get("Sec-WebSocket-Extensions") == "" &&
		header.Get("Sec-WebSocket-Protocol") == ""
}

// openSocket makes a response with status 101 look like that of a stream. The socket closes with ctx.
func openSocket(ctx context.Context, response *http.Response) error {
	conn, isUpgraded := response.Body.(io.ReadWriteCloser)
	if !isUpgraded || !acceptsUpgrade(response) {
		response.Body.Close()
		return errors.New("the response is not a WebSocket")
	}
	s := &socket{conn: conn, frames: bufio.NewReaderSize(conn, 512)}
	context.AfterFunc(ctx, func() { s.Close() })
	var first struct {
		Opened *struct {
			ClusterID        string
			HeartbeatSeconds int
		}
	}
	line, err := s.readLine()
	if err != nil || json.Unmarshal(line, &first) != nil || first.Opened == nil {
		return errors.Join(errors.New("the WebSocket does not lead to a node"), err)
	}
	response.Header.Set(clusterHeader, first.Opened.ClusterID)
	response.Header.Set(heartbeatHeader, strconv.Itoa(first.Opened.HeartbeatSeconds))
	response.Header.Set("Changewell-Inherit", "true")
	response.Body = s
	return nil
}

// readLine reads nothing after the line.
func (s *socket) readLine() (line []byte, err error) {
	for next := []byte{0}; next[0] != '\n' && err == nil && len(line) < documentBytesMax; {
		_, err = io.ReadFull(s, next)
		line = append(line, next[0])
	}
	return line, err
}

func (s *socket) Read(buffer []byte) (int, error) {
	count, err := s.readText(buffer)
	if violation, isViolation := err.(frameError); isViolation {
		s.closeWith(violation.code)
	}
	return count, err
}

func (s *socket) readText(buffer []byte) (int, error) {
	for s.left == 0 {
		if err := s.nextFrame(); err != nil {
			return 0, err
		}
	}
	count, err := s.frames.Read(buffer[:min(uint64(len(buffer)), s.left)])
	s.left -= uint64(count)
	if err := s.checkText(buffer[:count]); err != nil {
		return 0, err
	}
	return count, err
}

func (s *socket) checkText(part []byte) error {
	if !s.text.accepts(part, s.left == 0 && !s.isInMessage) {
		return errEncoding
	}
	return nil
}

// nextFrame reads the head of a frame with data, or a whole control frame.
func (s *socket) nextFrame() error {
	head, err := readHead(s.frames, s.isInMessage)
	if err != nil {
		return err
	}
	if head.opcode < opClose {
		s.left, s.isInMessage = head.length, !head.isFinal
		// An empty frame can end a message.
		return s.checkText(nil)
	}
	payload := make([]byte, head.length)
	_, err = io.ReadFull(s.frames, payload)
	switch {
	case err == nil && head.opcode == opClose:
		s.closeWith(answerToClose(payload))
		return io.EOF
	case err == nil && head.opcode == opPing:
		return s.send(opPong, payload)
	}
	return err
}

// send writes one frame of less than 64 KiB.
func (s *socket) send(opcode byte, payload []byte) error {
	s.sendMu.Lock()
	defer s.sendMu.Unlock()
	if s.hasSentClose {
		return net.ErrClosed
	}
	s.hasSentClose = opcode == opClose
	_, err := s.conn.Write(frameOf(opcode, payload))
	return err
}

func (s *socket) Close() error {
	s.closeWith(closeNormal)
	return nil
}

// closeWith sends a Close frame and ends the connection. It waits for no answer, because the node can be dead.
func (s *socket) closeWith(code uint16) {
	s.closing.Do(func() {
		// The end of the connection also ends a write that blocks.
		timer := time.AfterFunc(closeFrameTimeout, func() { s.conn.Close() })
		defer timer.Stop()
		_ = s.send(opClose, binary.BigEndian.AppendUint16(nil, code))
		s.conn.Close()
	})
}

func randomBytes(count int) []byte {
	result := make([]byte, count)
	_, _ = rand.Read(result) // It never fails.
	return result
}
