package changewell

import (
	"maps"
	"time"
)

// draft collects changes for the next snapshot. It copies a collection at its first change.
type draft struct {
	base   *Snapshot
	edited map[string]*table // nil for a deleted collection
}

func newDraft(base *Snapshot) *draft { return &draft{base, map[string]*table{}} }

func (d *draft) createCollection(name string) { d.edited[name] = &table{map[string]*Value{}} }

func (d *draft) deleteCollection(name string) { d.edited[name] = nil }

func (d *draft) put(collection, key string, value *Value) { d.writable(collection)[key] = value }

func (d *draft) delete(collection, key string) { delete(d.writable(collection), key) }

func (d *draft) writable(name string) map[string]*Value {
	if _, isEdited := d.edited[name]; !isEdited && d.base.tables[name] != nil {
		d.edited[name] = &table{maps.Clone(d.base.values(name))}
	}
	if d.edited[name] == nil {
		d.createCollection(name)
	}
	return d.edited[name].values
}

// commit returns the next snapshot, on which the draft then continues.
func (d *draft) commit(revision int64, confirmedAt time.Time) *Snapshot {
	next := *d.base
	next.revision, next.confirmedAt = revision, confirmedAt
	if len(d.edited) > 0 {
		next.tables = map[string]*table{}
		maps.Copy(next.tables, d.base.tables)
		maps.Copy(next.tables, d.edited)
		maps.DeleteFunc(next.tables, func(_ string, table *table) bool { return table == nil })
		clear(d.edited)
	}
	d.base = &next
	return &next
}
