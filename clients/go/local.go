package changewell

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"
	"unicode/utf8"
)

// Local changes the values of a replica that has no node, for tests and development.
// The replica uses no network, starts no goroutine, sends no reports and writes no file.
type Local struct {
	// Replica is current at once. Pass it to the code under test.
	Replica *Replica

	mu sync.Mutex // calls of Options.Validate must not overlap
}

// Values has the values of a local replica by collection and key. A value is encoded like
// [json.Marshal] does, so a [json.RawMessage] keeps its text.
type Values = map[string]map[string]any

// NewLocal returns a replica with these values. Of the options, it uses only Validate and
// Decrypt. If Validate rejects the values, the error is an [*Error] with the code REJECTED.
func NewLocal(values Values, options Options) (*Local, error) {
	r := &Replica{options: options, state: starting, changed: make(chan struct{}), stop: func() {}}
	r.reporter, r.log = newReporter(nil), newProblemLog(nil)
	r.consumer, _ = newConsumerState(Consumer{Disabled: true}, "local")
	r.snapshot.Store(&Snapshot{origin: origin{tenantID: "local"}, decrypt: options.Decrypt})
	local := &Local{Replica: r}
	err := local.change(func(next *draft) error {
		for collection, keys := range values {
			next.createCollection(collection)
			for key, value := range keys {
				if err := putLocal(next, collection, key, value); err != nil {
					return err
				}
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return local, nil
}

// NewLocalFromFile is like [NewLocal] with the values of a JSON file. The file has the keys of
// one collection, as `changewell export` writes them. If collection is empty, the file has an
// object for each collection.
func NewLocalFromFile(path, collection string, options Options) (*Local, error) {
	values, err := readValues(path, collection)
	if err != nil {
		return nil, errorf("INVALID_OPTION", "Cannot use the values in %s: %w", path, err)
	}
	return NewLocal(values, options)
}

// Set sets a key in a new revision. When it returns, [Replica.Snapshot] has the value, and
// loops over [Replica.Watch] are about to get it. If Options.Validate rejects the change,
// Set drops it, and returns an [*Error] with the code REJECTED.
func (l *Local) Set(collection, key string, value any) error {
	return l.change(func(next *draft) error { return putLocal(next, collection, key, value) })
}

// Delete is like [Local.Set], but deletes the key.
func (l *Local) Delete(collection, key string) error {
	return l.change(func(next *draft) error {
		if _, exists := next.base.Get(collection, key); exists {
			next.delete(collection, key)
		}
		return nil
	})
}

func (l *Local) change(edit func(*draft) error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.Replica
	changes := newDraft(r.Snapshot())
	if err := edit(changes); err != nil {
		return err
	}
	next := changes.commit(changes.base.revision+1, time.Now())
	if err := r.validate(next); err != nil {
		return rejectionOf(next.revision, err)
	}
	var err error = closedError()
	r.update(func() {
		r.publish(next)
		r.state, err = Current, nil
	})
	return err
}

func putLocal(next *draft, collection, key string, value any) error {
	if collection == "" || key == "" {
		return errorf("INVALID_OPTION", "The names of a collection and a key must not be empty.")
	}
	text, err := marshal(value)
	if err != nil {
		return errorf("INVALID_OPTION", "%s/%s cannot be converted to JSON: %w", collection, key, err)
	}
	next.put(collection, key, &Value{Text: string(text), Revision: next.base.revision + 1, Timestamp: time.Now().UTC()})
	return nil
}

func readValues(path, collection string) (Values, error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	// The package json would replace invalid bytes.
	if !utf8.Valid(content) {
		return nil, errors.New("the file is not UTF-8")
	}
	var text json.RawMessage
	if err := json.Unmarshal(bytes.TrimPrefix(content, []byte("\uFEFF")), &text); err != nil {
		return nil, err
	}
	members, err := uniqueMembers(text)
	if err != nil || collection != "" {
		return Values{collection: members}, err
	}
	values := Values{}
	for name, keys := range members {
		if values[name], err = uniqueMembers(keys.(json.RawMessage)); err != nil {
			return nil, fmt.Errorf("collection %q: %w. For a file with one collection, pass its name", name, err)
		}
	}
	return values, nil
}

func uniqueMembers(text json.RawMessage) (map[string]any, error) {
	members, isObject := membersOf(text)
	if !isObject {
		return nil, errors.New("expected a JSON object")
	}
	result := map[string]any{}
	for _, each := range members {
		if result[each.name] != nil {
			return nil, fmt.Errorf("%q appears twice", each.name)
		}
		result[each.name] = each.text
	}
	return result, nil
}
