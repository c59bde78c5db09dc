package rows

import (
	"maps"
	"slices"
)

// Loader fills a new DB. It is faster than a transaction, as it fills indexes and counts last, in the order of their
// keys.
type Loader struct {
	schema *Schema
	db     *DB
	owner  *owner
	ids    map[*Index]map[string][]string // by key
	counts map[*Count]map[string]int
}

// Load returns a Loader without rows.
func (s *Schema) Load() *Loader {
	return &Loader{
		schema: s, db: s.Empty(), owner: &owner{ascending: true},
		ids: map[*Index]map[string][]string{}, counts: map[*Count]map[string]int{},
	}
}

// Add adds a row; that is fastest in the order of ids. It returns false if the id was added before, after which the
// Loader must be dropped.
func (l *Loader) Add(t *Table, row any) bool {
	id := t.id(row)
	if l.db.trees[t.tree].set(l.owner, id, row) != nil {
		return false
	}
	for _, x := range t.indexes {
		for _, key := range x.keys(row) {
			ids := inner(l.ids, x)
			ids[key] = append(ids[key], id)
		}
	}
	for _, c := range t.counts {
		if key := c.key(row); key != "" {
			inner(l.counts, c)[key]++
		}
	}
	return true
}

func inner[K comparable, V any](outer map[K]map[string]V, key K) map[string]V {
	if outer[key] == nil {
		outer[key] = map[string]V{}
	}
	return outer[key]
}

// Done returns the DB. No rows may be added afterwards.
func (l *Loader) Done() *DB {
	for x, ids := range l.ids {
		for _, key := range slices.Sorted(maps.Keys(ids)) {
			for _, id := range ids[key] {
				l.db.trees[x.tree].set(l.owner, entry(key, id), true)
			}
		}
	}
	for c, counts := range l.counts {
		for _, key := range slices.Sorted(maps.Keys(counts)) {
			l.db.trees[c.tree].set(l.owner, key, counts[key])
		}
	}
	for _, r := range l.schema.rankings {
		for row := range l.db.Prefix(r.table, "") {
			l.db.trees[r.tree].set(l.owner, r.entry(l.db, r.table.id(row)), true)
		}
	}
	return l.db
}
