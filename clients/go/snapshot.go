package changewell

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"time"
)

// Value is the data of a key.
type Value struct {
	Text      string    // the JSON text, exactly as the server stores it
	Revision  int64     // the revision of the write
	Timestamp time.Time // the time of the write
	From      string    // the tenant that has the value; empty without inheritance
	ExpiresAt time.Time // zero unless the key has a time to live
	Lease     string    // the id of the lease with which the key ends, if any

	ttlSeconds int64
}

// Decode stores the value in target, by the rules of [Snapshot.Decode].
func (v Value) Decode(target any) error { return decodeJSON([]byte(v.Text), target) }

// Change is a key that differs between two snapshots.
type Change struct {
	Collection, Key string
	Value           Value // zero if Deleted
	Deleted         bool
}

// Snapshot is the data of a tenant at one revision. It never changes, so goroutines can share it.
type Snapshot struct {
	origin      origin // zero if there is no copy
	revision    int64
	confirmedAt time.Time
	tables      map[string]*table
	decrypt     func([]byte) ([]byte, error)
	trial       trial
	committed   *Snapshot // the same revision without the trial; nil if there is no trial
}

// origin identifies a tenant. In another cluster, the same id belongs to a different tenant.
type origin struct{ clusterID, tenantID string }

// table is a collection. Snapshots share the tables and the values that were not written.
type table struct{ values map[string]*Value }

// Revision returns the revision up to which the snapshot has all changes.
func (s *Snapshot) Revision() int64 { return s.revision }

// Collections returns the sorted names of the collections.
func (s *Snapshot) Collections() []string { return slices.Sorted(maps.Keys(s.tables)) }

// Get returns the value of a key, and whether the key exists.
func (s *Snapshot) Get(collection, key string) (Value, bool) {
	if value := s.values(collection)[key]; value != nil {
		return *value, true
	}
	return Value{}, false
}

// All yields the values of a collection in the order of their keys.
func (s *Snapshot) All(collection string) iter.Seq2[string, Value] {
	return func(yield func(string, Value) bool) {
		values := s.values(collection)
		for _, key := range slices.Sorted(maps.Keys(values)) {
			if !yield(key, *values[key]) {
				return
			}
		}
	}
}

// Changes returns the keys whose text differs from an earlier snapshot, sorted by collection
// and key. If earlier is nil, it returns all keys.
func (s *Snapshot) Changes(earlier *Snapshot) []Change {
	earlier = cmp.Or(earlier, &Snapshot{})
	changes := slices.DeleteFunc(s.writesSince(earlier), func(change Change) bool {
		before, _ := earlier.Get(change.Collection, change.Key)
		return before.Text == change.Value.Text
	})
	slices.SortFunc(changes, func(a, b Change) int {
		return cmp.Or(cmp.Compare(a.Collection, b.Collection), cmp.Compare(a.Key, b.Key))
	})
	return changes
}

// writesSince also returns the keys that were written again with the same text.
func (s *Snapshot) writesSince(earlier *Snapshot) []Change {
	var writes []Change
	for _, name := range s.tablesChangedSince(earlier) {
		before, after := earlier.values(name), s.values(name)
		for key, value := range after {
			if before[key] != value {
				writes = append(writes, Change{Collection: name, Key: key, Value: *value})
			}
		}
		for key := range before {
			if after[key] == nil {
				writes = append(writes, Change{Collection: name, Key: key, Deleted: true})
			}
		}
	}
	return writes
}

func (s *Snapshot) tablesChangedSince(earlier *Snapshot) []string {
	var names []string
	for name, table := range s.tables {
		if earlier.tables[name] != table {
			names = append(names, name)
		}
	}
	for name := range earlier.tables {
		if s.tables[name] == nil {
			names = append(names, name)
		}
	}
	return names
}

func (s *Snapshot) values(collection string) map[string]*Value {
	if table := s.tables[collection]; table != nil {
		return table.values
	}
	return nil
}

func (s *Snapshot) hasCopy() bool { return s.origin.tenantID != "" }
