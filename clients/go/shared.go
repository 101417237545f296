package changewell

import (
	"bufio"
	"bytes"
	"io"
	"os"
	"time"
)

// sharedFile follows the revision of a file that other processes can replace.
// It reads each part of a file only once.
type sharedFile struct {
	header   []byte
	position int64 // the start of the first block that was not read
	revision int64
}

// isBehind reports whether the file is missing, or is from another process and lacks a
// revision or is abandoned. confirmedAt is the time of the copy in memory.
func (s *sharedFile) isBehind(path string, ownHeader []byte, revision int64, confirmedAt time.Time) bool {
	file, err := os.Open(path)
	if err != nil {
		return true
	}
	defer file.Close()
	header := make([]byte, headerBytes)
	if _, err := io.ReadFull(file, header); err != nil {
		return true
	}
	if bytes.Equal(header, ownHeader) {
		return false
	}
	if !bytes.Equal(header, s.header) {
		*s = sharedFile{header: header, position: headerBytes}
	}
	info, err := file.Stat()
	if err != nil || confirmedAt.Sub(info.ModTime()) > abandonedAfter {
		return true
	}
	blocks := bufio.NewReader(io.NewSectionReader(file, s.position, info.Size()-s.position))
	for s.revision < revision {
		start, _ := blocks.Peek(8 + blockStartBytes)
		head := &fileReader{rest: start}
		length, _, flags, reached := head.number(4), head.number(4), head.number(1), head.number(8)
		if _, err := blocks.Discard(int(8 + length)); err != nil || length < blockStartBytes {
			return true
		}
		if flags&flagContinued == 0 {
			s.revision = reached
		}
		s.position += 8 + length
	}
	return false
}
