package changewell

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"time"
)

const (
	saveInterval    = time.Minute
	abandonedAfter  = 3 * saveInterval
	checkInterval   = 2 * time.Second
	compactBytesMin = 1 << 20
)

var unfinishedPattern = regexp.MustCompile(`^replica\.[0-9a-f]{8}\.new$`)

// copyFile is the copy on disk. A process appends only to a file that it has created, and
// replaces other files with a rename. Several processes can therefore use the same folder.
type copyFile struct {
	path, copyName  string
	saved           *Snapshot
	header          []byte // identifies the file that this process has created, or is nil
	size, firstSize int
	hasFailed       bool
	changedRevision int64 // the revision of the last change in saved
	shared          sharedFile
}

func newCopyFile(folder, copyName string, inherit bool) *copyFile {
	if inherit {
		copyName += "\ninherit"
	}
	hash := sha256.Sum256([]byte(copyName))
	return &copyFile{path: filepath.Join(folder, fmt.Sprintf("replica-%x", hash[:8])), copyName: copyName}
}

// load returns an empty snapshot if there is no intact file.
func (f *copyFile) load() (*Snapshot, error) {
	content, err := os.ReadFile(f.path)
	f.saved = decodeFile(f.copyName, content)
	f.changedRevision = f.saved.revision
	return f.saved, unlessMissing(err)
}

// save deletes the file if the snapshot is no copy of a tenant.
func (f *copyFile) save(next *Snapshot) (err error) {
	isSameData := next.origin == f.saved.origin && len(next.tablesChangedSince(f.saved)) == 0
	isRecent := next.confirmedAt.Sub(f.saved.confirmedAt) < saveInterval
	switch {
	case !f.hasFailed && (next == f.saved || f.header == nil && isSameData && isRecent):
		return nil
	case !next.hasCopy():
		f.header = nil
		err = unlessMissing(os.Remove(f.path))
	// A check cannot compare the revisions of another history with those of the file.
	case f.header == nil || next.origin != f.saved.origin || next.revision < f.saved.revision || f.size > max(compactBytesMin, 2*f.firstSize):
		err = f.replace(next)
	default:
		err = f.append(next)
	}
	if err == nil {
		f.saved = next
		if !isSameData {
			f.changedRevision = next.revision
		}
	}
	return f.outcome(err)
}

// takeOver replaces the file if the process that has created it has ended or is behind.
func (f *copyFile) takeOver(revision int64) error {
	if !f.saved.hasCopy() || !f.shared.isBehind(f.path, f.header, revision, f.saved.confirmedAt) {
		return nil
	}
	return f.outcome(f.replace(f.saved))
}

func (f *copyFile) outcome(err error) error {
	if f.hasFailed = err != nil; !f.hasFailed {
		return nil
	}
	// The end of the file may be damaged, so the next attempt creates a new file.
	f.header = nil
	return fmt.Errorf("the copy on disk is out of date: %w", err)
}

// append needs no sync, because a node still has the changes.
func (f *copyFile) append(next *Snapshot) error {
	file, err := os.OpenFile(f.path, os.O_RDWR|os.O_APPEND, 0)
	if err != nil {
		return f.replace(next)
	}
	header := make([]byte, headerBytes)
	if _, err := io.ReadFull(file, header); err == nil && bytes.Equal(header, f.header) {
		written, err := file.Write(encodeStep(f.copyName, f.saved, next))
		f.size += written
		return errors.Join(err, file.Close())
	}
	// Another process has replaced the file. If that process does not update it, takeOver does.
	return file.Close()
}

func (f *copyFile) replace(next *Snapshot) error {
	folder := filepath.Dir(f.path)
	if err := os.MkdirAll(folder, 0o777); err != nil {
		return err
	}
	removeUnfinished(folder)
	path := filepath.Join(folder, fmt.Sprintf("replica.%08x.new", rand.Uint32()))
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	defer os.Remove(path)
	f.header = bigEndian.AppendUint64([]byte(magic), rand.Uint64())
	f.size, err = file.Write(append(f.header, encodeStep(f.copyName, &Snapshot{}, next)...))
	f.firstSize = f.size
	if err := errors.Join(err, file.Sync(), file.Close()); err != nil {
		return err
	}
	return os.Rename(path, f.path)
}

// removeUnfinished deletes the new files of processes that ended before the rename.
func removeUnfinished(folder string) {
	entries, _ := os.ReadDir(folder)
	for _, entry := range entries {
		path := filepath.Join(folder, entry.Name())
		if unfinishedPattern.MatchString(entry.Name()) && isOlder(path, time.Hour) {
			os.Remove(path)
		}
	}
}

func isOlder(path string, age time.Duration) bool {
	info, err := os.Stat(path)
	return err == nil && time.Since(info.ModTime()) > age
}

func unlessMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
