package changewell

import (
	"bytes"
	"encoding/json"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// Provider implements the interface Provider of github.com/knadh/koanf, and needs no parser.
type Provider struct {
	snapshot              *Snapshot
	collection, delimiter string
}

// Provider returns a collection as a source for koanf, with its sealed values opened.
// A delimiter that is not empty nests the keys: with ".", "db.port" is the member "port" of "db".
// If both keys set this member, the nearer tenant wins, and in the same tenant the longer key.
func (s *Snapshot) Provider(collection, delimiter string) Provider {
	return Provider{s, collection, delimiter}
}

// Read returns the collection as a new map. Integers are int64 or uint64, so they keep all digits.
func (p Provider) Read() (map[string]any, error) {
	var texts map[string]json.RawMessage
	if err := p.snapshot.Decode(p.collection, &texts); err != nil {
		return nil, err
	}
	values := map[string]any{}
	for key, text := range texts {
		var value any
		decoder := json.NewDecoder(bytes.NewReader(text))
		decoder.UseNumber()
		if err := decoder.Decode(&value); err != nil {
			return nil, err
		}
		values[key] = withNumbers(value)
	}
	// In this order, the key "db.port" overrides a member of the key "db".
	keys := slices.Sorted(maps.Keys(values))
	root := map[string]any{}
	for _, key := range slices.DeleteFunc(keys, func(key string) bool { return p.isOverridden(key, values) }) {
		if !p.insert(root, key, values[key]) {
			return nil, fmt.Errorf("%s/%s is nested in a value that is not an object", p.collection, key)
		}
	}
	return root, nil
}

// isOverridden reports whether a nearer tenant sets the path of a key in the value of a shorter key.
func (p Provider) isOverridden(key string, values map[string]any) bool {
	own, _ := p.snapshot.Get(p.collection, key)
	for outerKey, rest := range p.splits(key) {
		// All sources are ancestors of one tenant, so the longer name is nearer.
		if outer, _ := p.snapshot.Get(p.collection, outerKey); len(outer.From) > len(own.From) && p.sets(values[outerKey], rest) {
			return true
		}
	}
	return false
}

// sets reports whether a value has a member at the path, or leaves no place for one.
func (p Provider) sets(value any, path string) bool {
	object, isObject := value.(map[string]any)
	if _, exists := object[path]; exists || !isObject {
		return true
	}
	for name, rest := range p.splits(path) {
		if child, exists := object[name]; exists && p.sets(child, rest) {
			return true
		}
	}
	return false
}

// splits yields the parts before and after each delimiter.
func (p Provider) splits(path string) iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		for at := range len(path) {
			rest, isDelimiter := strings.CutPrefix(path[at:], p.delimiter)
			if p.delimiter != "" && isDelimiter && !yield(path[:at], rest) {
				return
			}
		}
	}
}

// ReadBytes returns the result of Read as JSON.
func (p Provider) ReadBytes() ([]byte, error) {
	root, err := p.Read()
	if err != nil {
		return nil, err
	}
	return json.Marshal(root)
}

func (p Provider) insert(object map[string]any, path string, value any) bool {
	name, rest, isNested := strings.Cut(path, p.delimiter)
	if !isNested || p.delimiter == "" {
		object[path] = value
		return true
	}
	if object[name] == nil {
		object[name] = map[string]any{}
	}
	child, isObject := object[name].(map[string]any)
	return isObject && p.insert(child, rest, value)
}

func withNumbers(value any) any {
	switch value := value.(type) {
	case json.Number:
		if integer, err := value.Int64(); err == nil {
			return integer
		}
		if integer, err := strconv.ParseUint(value.String(), 10, 64); err == nil {
			return integer
		}
		if float, err := value.Float64(); err == nil {
			return float
		}
	case map[string]any:
		for name, member := range value {
			value[name] = withNumbers(member)
		}
	case []any:
		for i, item := range value {
			value[i] = withNumbers(item)
		}
	}
	return value
}
