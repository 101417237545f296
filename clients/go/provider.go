package changewell

import (
	"bytes"
	"encoding/json"
	"fmt"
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
func (s *Snapshot) Provider(collection, delimiter string) Provider {
	return Provider{s, collection, delimiter}
}

// Read returns the collection as a new map. Integers are int64 or uint64, so they keep all digits.
func (p Provider) Read() (map[string]any, error) {
	var texts map[string]json.RawMessage
	if err := p.snapshot.Decode(p.collection, &texts); err != nil {
		return nil, err
	}
	root := map[string]any{}
	// In this order, the key "db.port" overrides a member of the key "db".
	for _, key := range slices.Sorted(maps.Keys(texts)) {
		var value any
		decoder := json.NewDecoder(bytes.NewReader(texts[key]))
		decoder.UseNumber()
		if err := decoder.Decode(&value); err != nil {
			return nil, err
		}
		if !p.insert(root, key, withNumbers(value)) {
			return nil, fmt.Errorf("%s/%s is nested in a value that is not an object", p.collection, key)
		}
	}
	return root, nil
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
