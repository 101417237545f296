package changewell

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"io"
	"time"
)

const lineBytesMax = 256 << 20

// progress is the state at a progress line of a feed.
type progress struct {
	snapshot       *Snapshot // the committed data
	trial          trial
	isTrialChanged bool   // the trial differs from that of the last progress
	atEnd          bool   // false if the node has more changes
	isEdited       bool   // a key or a collection was written since the last progress
	hasWrite       bool   // the feed or the trial had a change, even one that does not affect the copy
	isFirst        bool   // the first state of a connection, which starts from the accepted snapshot
	isReload       bool   // the snapshot was loaded from revision 0
	move           string // not empty if the node asks the replica to continue on another one

	members  []string // the addresses of the members, at the start of a stream and after a change
	noLeader *Error   // the error of the node, if it has sent a first copy without having a leader
}

// feed applies a stream of changes to a snapshot.
type feed struct {
	lines          *bufio.Scanner
	draft          *draft
	trial          trial // the last trial of this stream
	earlierTrial   trial // the trial of the last progress, which can be that of an earlier stream
	trialLinesLeft int
	onAnswer       func(answer) // gets the answers to the reports on a WebSocket
}

type feedLine struct {
	Type, Collection, Key, From, Lease  string
	Revision, ValueRevision, TTLSeconds int64
	Timestamp, ExpiresAt                time.Time
	Problem                             *problemDocument
	Report                              *answer
	Progress                            *struct {
		LastRevision int64
		AtEnd        bool
		Move         string
		Members      []string
	}
	Trial *struct {
		ID      string
		Changes int
	}
	text string
}

func newFeed(body io.Reader, base *Snapshot, earlierTrial trial) *feed {
	lines := bufio.NewScanner(body)
	lines.Buffer(nil, lineBytesMax)
	// An incomplete last line is not a line.
	lines.Split(func(data []byte, _ bool) (int, []byte, error) { return bufio.ScanLines(data, false) })
	return &feed{lines: lines, draft: newDraft(base), earlierTrial: earlierTrial, onAnswer: func(answer) {}}
}

// next reads up to the next complete state. The end of the stream is an error.
func (f *feed) next() (progress, error) {
	var result progress
	for f.lines.Scan() {
		line, isValid := parseLine(f.lines.Bytes())
		switch {
		case !isValid, f.trialLinesLeft > 0 && (line.Progress != nil || line.Trial != nil):
			return result, errorf("INVALID_RESPONSE", "A line of the feed is damaged")
		case line.Report != nil:
			f.onAnswer(*line.Report)
		case line.Problem != nil:
			return result, line.Problem.toError()
		case line.Trial != nil:
			f.trial, f.trialLinesLeft = trial{id: line.Trial.ID}, line.Trial.Changes
		case f.trialLinesLeft > 0:
			f.trial.changes = append(f.trial.changes, line)
			f.trialLinesLeft--
		case line.Progress == nil:
			f.draft.apply(line)
			result.hasWrite = true
			result.isEdited = len(f.draft.edited) > 0
		case line.Progress.AtEnd || !result.isEdited && f.trial.equals(f.earlierTrial):
			result.trial, result.isTrialChanged = f.trial, !f.trial.equals(f.earlierTrial)
			result.hasWrite = result.hasWrite || result.isTrialChanged
			f.earlierTrial = f.trial
			result.atEnd, result.move, result.members = line.Progress.AtEnd, line.Progress.Move, line.Progress.Members
			result.snapshot = f.draft.commit(line.Progress.LastRevision, time.Now())
			return result, nil
		}
	}
	return result, errorf("UNREACHABLE", "The connection was lost: %w", cmp.Or(f.lines.Err(), io.EOF))
}

// apply ignores events, and the types of changes that it does not know.
func (d *draft) apply(line feedLine) {
	switch {
	case line.Type == "collection-create":
		d.createCollection(line.Collection)
	case line.Type == "collection-delete":
		d.deleteCollection(line.Collection)
	case line.Type == "delete" && line.Key != "":
		d.delete(line.Collection, line.Key)
	case line.Type == "put" && line.Key != "":
		d.put(line.Collection, line.Key, &Value{
			Text: line.text,
			// An inherited value that a deletion uncovers keeps its own revision.
			Revision:   cmp.Or(line.ValueRevision, line.Revision),
			Timestamp:  line.Timestamp,
			From:       line.From,
			ExpiresAt:  line.ExpiresAt,
			Lease:      line.Lease,
			ttlSeconds: line.TTLSeconds,
		})
	}
}

// parseLine does not parse the data, which is always the last member. Quotes in strings are
// escaped, so the first `,"data":` cannot be part of a string.
func parseLine(text []byte) (line feedLine, isValid bool) {
	text, isComplete := bytes.CutSuffix(text, []byte("}"))
	head, data, _ := bytes.Cut(text, []byte(`,"data":`))
	line.text = cmp.Or(string(data), "null")
	if !isComplete || json.Unmarshal(append(bytes.Clone(head), '}'), &line) != nil {
		return line, false
	}
	return line, line.Revision > 0 || line.Progress != nil || line.Problem != nil || line.Trial != nil || line.Report != nil
}
