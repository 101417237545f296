package changewell

import (
	"bufio"
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strconv"
	"sync"
)

// The parts of a frame (RFC 6455, section 5.2).
const (
	opText, opClose, opPing, opPong = 0x1, 0x8, 0x9, 0xa

	opcodeBits, finalBit, maskBit = 0x0f, 0x80, 0x80
	shortMax, length16, length64  = 125, 126, 127
)

// A node closes a WebSocket after a larger message.
const messageBytesMax = 32 << 10

// socket is the WebSocket of a stream. Read returns the lines of the node, without the borders of its messages.
// See docs/internals/websocket.md.
type socket struct {
	token  string // the bearer token of the request
	conn   io.ReadWriteCloser
	frames *bufio.Reader
	left   uint64 // the unread bytes of the current frame
	sendMu sync.Mutex
}

func askForSocket(header http.Header) {
	header.Set("Connection", "Upgrade")
	// With the canonical name, net/http would not use the open connection.
	header["upgrade"] = []string{"websocket"}
	header.Set("Sec-WebSocket-Version", "13")
	header.Set("Sec-WebSocket-Key", base64.StdEncoding.EncodeToString(randomBytes(16)))
}

// openSocket makes a response with status 101 look like that of a stream. The socket closes with ctx.
func openSocket(ctx context.Context, response *http.Response) error {
	conn, isUpgraded := response.Body.(io.ReadWriteCloser)
	if !isUpgraded {
		return errors.New("the response is not a WebSocket")
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	s := &socket{conn: conn, frames: bufio.NewReaderSize(conn, 512)}
	var first struct {
		Opened *struct {
			ClusterID        string
			HeartbeatSeconds int
		}
	}
	// The first line proves that a node has accepted the upgrade, so Sec-WebSocket-Accept needs no check.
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
	for s.left == 0 {
		if err := s.nextFrame(); err != nil {
			return 0, err
		}
	}
	count, err := s.frames.Read(buffer[:min(uint64(len(buffer)), s.left)])
	s.left -= uint64(count)
	return count, err
}

// nextFrame reads the head of a frame with data, or a whole control frame.
func (s *socket) nextFrame() error {
	var head [2]byte
	if _, err := io.ReadFull(s.frames, head[:]); err != nil {
		return err
	}
	opcode, length := head[0]&opcodeBits, uint64(head[1])
	if length&maskBit != 0 || opcode >= opClose && length > shortMax {
		return errors.New("a frame of the WebSocket is damaged")
	}
	if length > shortMax {
		var extended [8]byte
		part := extended[:]
		if length == length16 {
			part = extended[6:]
		}
		if _, err := io.ReadFull(s.frames, part); err != nil {
			return err
		}
		length = binary.BigEndian.Uint64(extended[:])
	}
	if opcode < opClose {
		s.left = length
		return nil
	}
	payload := make([]byte, length)
	_, err := io.ReadFull(s.frames, payload)
	switch {
	case err == nil && opcode == opClose:
		return io.EOF
	case err == nil && opcode == opPing:
		return s.send(opPong, payload)
	}
	return err
}

// send writes one frame of less than 64 KiB.
func (s *socket) send(opcode byte, payload []byte) error {
	frame := []byte{finalBit | opcode, maskBit | byte(len(payload))}
	if len(payload) > shortMax {
		frame = binary.BigEndian.AppendUint16([]byte{finalBit | opcode, maskBit | length16}, uint16(len(payload)))
	}
	mask := randomBytes(4)
	frame = append(frame, mask...)
	for at, each := range payload {
		frame = append(frame, each^mask[at%4])
	}
	s.sendMu.Lock()
	defer s.sendMu.Unlock()
	_, err := s.conn.Write(frame)
	return err
}

func (s *socket) Close() error { return s.conn.Close() }

func randomBytes(count int) []byte {
	result := make([]byte, count)
	_, _ = rand.Read(result) // It never fails.
	return result
}
