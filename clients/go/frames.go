package changewell

import (
	"encoding/binary"
	"io"
	"math"
	"unicode/utf8"
)

// The parts of a frame (RFC 6455, section 5.2).
const (
	opContinuation, opText, opBinary, opClose, opPing, opPong = 0x0, 0x1, 0x2, 0x8, 0x9, 0xa

	opcodeBits, reservedBits, finalBit, maskBit = 0x0f, 0x70, 0x80, 0x80
	shortMax, length16, length64                = 125, 126, 127
)

const closeNormal = 1000

// frameError ends a WebSocket with a code of RFC 6455, section 7.4.1.
type frameError struct {
	code    uint16
	message string
}

func (e frameError) Error() string { return e.message }

var (
	errDamagedFrame = frameError{1002, "a frame of the WebSocket is damaged"}
	errBinary       = frameError{1003, "a message of the WebSocket is not text"}
	errEncoding     = frameError{1007, "a message of the WebSocket is not UTF-8"}
)

type frameHead struct {
	opcode  byte
	isFinal bool
	length  uint64
}

// readHead reads a frame up to its payload. isInMessage is true if the last message needs more fragments.
func readHead(source io.Reader, isInMessage bool) (frameHead, error) {
	var start [2]byte
	if _, err := io.ReadFull(source, start[:]); err != nil {
		return frameHead{}, err
	}
	head := frameHead{start[0] & opcodeBits, start[0]&finalBit != 0, uint64(start[1])}
	switch {
	case start[0]&reservedBits != 0 || start[1]&maskBit != 0 || !head.isAllowed(isInMessage):
		return head, errDamagedFrame
	case head.opcode == opBinary:
		return head, errBinary
	case head.length <= shortMax:
		return head, nil
	}
	var extended [8]byte
	part := extended[:]
	if head.length == length16 {
		part = extended[6:]
	}
	_, err := io.ReadFull(source, part)
	if head.length = binary.BigEndian.Uint64(extended[:]); head.length > math.MaxInt64 {
		return head, errDamagedFrame
	}
	return head, err
}

func (h frameHead) isAllowed(isInMessage bool) bool {
	switch h.opcode {
	case opContinuation:
		return isInMessage
	case opText, opBinary:
		return !isInMessage
	case opClose, opPing, opPong:
		return h.isFinal && h.length <= shortMax
	}
	return false
}

// answerToClose returns the code that answers the payload of a Close frame.
func answerToClose(payload []byte) uint16 {
	switch {
	case len(payload) == 0:
		return closeNormal
	case len(payload) == 1:
		return errDamagedFrame.code
	case !utf8.Valid(payload[2:]):
		return errEncoding.code
	}
	switch code := binary.BigEndian.Uint16(payload); {
	case code >= 1000 && code <= 1003, code >= 1007 && code <= 1014, code >= 3000 && code <= 4999:
		return code
	}
	return errDamagedFrame.code
}

// frameOf returns a frame of a client. The payload must have less than 64 KiB.
func frameOf(opcode byte, payload []byte) []byte {
	frame := []byte{finalBit | opcode, maskBit | byte(len(payload))}
	if len(payload) > shortMax {
		frame = binary.BigEndian.AppendUint16([]byte{finalBit | opcode, maskBit | length16}, uint16(len(payload)))
	}
	mask := randomBytes(4)
	frame = append(frame, mask...)
	for at, each := range payload {
		frame = append(frame, each^mask[at%4])
	}
	return frame
}

// textCheck validates UTF-8 whose parts can end within a character.
type textCheck struct {
	character []byte // the start of an incomplete character
}

func (c *textCheck) accepts(part []byte, isLast bool) bool {
	if len(c.character) == 0 && utf8.Valid(part) {
		return true
	}
	for _, each := range part {
		c.character = append(c.character, each)
		if !utf8.FullRune(c.character) {
			continue
		}
		if !utf8.Valid(c.character) {
			return false
		}
		c.character = c.character[:0]
	}
	return !isLast || len(c.character) == 0
}
