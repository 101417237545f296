package changewell

import (
	"net"
	"testing"
)

func TestSocketClosesAlthoughTheNodeDoesNotRead(t *testing.T) {
	// A pipe has no buffer, so each write blocks.
	conn, node := net.Pipe()
	defer node.Close()
	s := &socket{conn: conn}
	sent := make(chan error)
	go func() { sent <- s.send(opText, []byte("{}")) }()
	s.Close()
	if <-sent == nil {
		t.Error("the report counts as sent")
	}
}
