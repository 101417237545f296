package changewell

// The format of the copy on disk: see docs/internals/replica-file.md.

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"hash/crc32"
	"strings"
	"time"
)

const (
	magic           = "CWCOPY1\n"
	headerBytes     = 16
	blockStartBytes = 17 // flags, revision and time
	blockBytes      = 64 << 10
	flagContinued   = 1
	flagWhole       = 2
	expiryMark      = "\x00" // starts the key of a deletion that has the expiry of the next put
)

const (
	kindTenant = iota
	kindPut
	kindDelete
	kindCollectionCreate
	kindCollectionDelete
	kindInheritedPut
)

var bigEndian = binary.BigEndian

type expiryRecord struct {
	TTLSeconds int64  `json:"ttlSeconds,omitempty"`
	ExpiresAt  int64  `json:"expiresAt,omitempty"`
	Lease      string `json:"lease,omitempty"`
}

// encodeStep returns the blocks that lead from one snapshot to the next.
func encodeStep(copyName string, from, to *Snapshot) []byte {
	var blocks, records []byte
	if from.origin != to.origin {
		records = appendNames(append(records, kindTenant), to.origin.clusterID, to.origin.tenantID, copyName)
	}
	for _, name := range to.tablesChangedSince(from) {
		if from.tables[name] == nil {
			records = appendNames(append(records, kindCollectionCreate), name)
		} else if to.tables[name] == nil {
			records = appendNames(append(records, kindCollectionDelete), name)
		}
	}
	for _, write := range to.writesSince(from) {
		if len(records) >= blockBytes {
			blocks = appendBlock(blocks, flagContinued, to, records)
			records = records[:0]
		}
		if !write.Deleted {
			records = appendPut(records, write.Collection, write.Key, write.Value)
		} else if to.tables[write.Collection] != nil {
			records = appendNames(append(records, kindDelete), write.Collection, write.Key)
		}
	}
	return appendBlock(blocks, 0, to, records)
}

func appendPut(out []byte, collection, key string, value Value) []byte {
	expiry := expiryRecord{Lease: value.Lease}
	if !value.ExpiresAt.IsZero() {
		expiry.TTLSeconds, expiry.ExpiresAt = value.ttlSeconds, value.ExpiresAt.UnixMilli()
	}
	if expiry != (expiryRecord{}) {
		text, _ := json.Marshal(expiry)
		out = appendNames(append(out, kindDelete), collection, expiryMark+string(text))
	}
	kind, source := byte(kindPut), []string{}
	if value.From != "" {
		kind, source = kindInheritedPut, []string{value.From}
	}
	out = appendNames(append(out, kind), collection, key)
	out = bigEndian.AppendUint64(out, uint64(value.Revision))
	out = bigEndian.AppendUint64(out, uint64(value.Timestamp.UnixMilli()))
	out = bigEndian.AppendUint32(out, uint32(len(value.Text)))
	return appendNames(append(out, value.Text...), source...)
}

func appendNames(out []byte, names ...string) []byte {
	for _, name := range names {
		out = append(bigEndian.AppendUint16(out, uint16(len(name))), name...)
	}
	return out
}

func appendBlock(out []byte, flags byte, snapshot *Snapshot, records []byte) []byte {
	content := bigEndian.AppendUint64([]byte{flags}, uint64(snapshot.revision))
	content = bigEndian.AppendUint64(content, uint64(snapshot.confirmedAt.UnixMilli()))
	content = append(content, records...)
	out = bigEndian.AppendUint32(out, uint32(len(content)))
	out = bigEndian.AppendUint32(out, crc32.ChecksumIEEE(content))
	return append(out, content...)
}

// decodeFile returns the state after the last intact step, or an empty snapshot.
func decodeFile(copyName string, file []byte) *Snapshot {
	result := newDraft(&Snapshot{})
	var revision int64
	var confirmedAt time.Time
	for _, content := range intactBlocks(file) {
		block := &fileReader{rest: content}
		if block.number(1)&flagWhole != 0 {
			result = newDraft(&Snapshot{})
		}
		revision, confirmedAt = block.number(8), block.time()
		if !block.applyRecords(copyName, result) {
			return &Snapshot{}
		}
	}
	return result.commit(revision, confirmedAt)
}

// intactBlocks returns the contents of the blocks of all complete steps.
func intactBlocks(file []byte) [][]byte {
	reader := &fileReader{rest: file}
	if !bytes.HasPrefix(reader.take(headerBytes), []byte(magic)) {
		return nil
	}
	var blocks [][]byte
	for complete := 0; ; {
		length, checksum := reader.number(4), reader.number(4)
		content := reader.take(length)
		// After a power failure, the file can end with zeros. The checksum of nothing is zero too.
		if len(content) < blockStartBytes || int64(crc32.ChecksumIEEE(content)) != checksum {
			return blocks[:complete]
		}
		blocks = append(blocks, content)
		if content[0]&flagContinued == 0 {
			complete = len(blocks)
		}
	}
}

// fileReader returns zero values after the end of its input.
type fileReader struct {
	rest  []byte
	isCut bool
}

// applyRecords returns false if a record is invalid, or if the file belongs to another replica.
func (r *fileReader) applyRecords(copyName string, result *draft) bool {
	var expiry expiryRecord
	for len(r.rest) > 0 {
		switch kind, name := r.number(1), r.name(); kind {
		case kindTenant:
			result.base.origin = origin{clusterID: name, tenantID: r.name()}
			if r.name() != copyName {
				return false
			}
		case kindCollectionCreate:
			result.createCollection(name)
		case kindCollectionDelete:
			result.deleteCollection(name)
		case kindDelete:
			key, isExpiry := strings.CutPrefix(r.name(), expiryMark)
			if !isExpiry {
				result.delete(name, key)
			} else if json.Unmarshal([]byte(key), &expiry) != nil {
				return false
			}
		case kindPut, kindInheritedPut:
			result.put(name, r.name(), r.value(kind, expiry))
			expiry = expiryRecord{}
		default:
			return false
		}
	}
	return !r.isCut
}

func (r *fileReader) value(kind int64, expiry expiryRecord) *Value {
	value := &Value{Revision: r.number(8), Timestamp: r.time(), Lease: expiry.Lease}
	value.Text = string(r.take(r.number(4)))
	if kind == kindInheritedPut {
		value.From = r.name()
	}
	if expiry.ExpiresAt != 0 {
		value.ExpiresAt, value.ttlSeconds = time.UnixMilli(expiry.ExpiresAt).UTC(), expiry.TTLSeconds
	}
	return value
}

func (r *fileReader) take(length int64) (taken []byte) {
	if length > int64(len(r.rest)) {
		r.rest, r.isCut = nil, true
		return nil
	}
	taken, r.rest = r.rest[:length], r.rest[length:]
	return taken
}

func (r *fileReader) number(length int64) (number int64) {
	for _, b := range r.take(length) {
		number = number<<8 | int64(b)
	}
	return number
}

func (r *fileReader) name() string { return string(r.take(r.number(2))) }

func (r *fileReader) time() time.Time { return time.UnixMilli(r.number(8)).UTC() }
