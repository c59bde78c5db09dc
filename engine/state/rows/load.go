package rows

import (
	"fmt"
	"maps"
	"slices"
	"sync"
)

// Load returns a DB with the rows of a source, or the source's first error, or one if it has an id twice. That is
// faster than a transaction, most of all in the order of ids: chunks are decoded on several cores while their rows
// are inserted, and indexes are filled last, in the order of their keys.
func (s *Schema) Load(from Source) (*DB, error) {
	l := &loader{
		db:     s.Empty(),
		owner:  &owner{ascending: true},
		ids:    map[*Index]map[string][]string{},
		counts: map[*Count]map[string]int{},
	}
	for b := range from.batches() {
		if b.err != nil {
			return nil, b.err
		}
		for _, r := range b.rows {
			if !l.add(r.table, r.row) {
				return nil, fmt.Errorf("it has row %q twice", r.table.id(r.row))
			}
		}
	}
	l.index(s.rankings)
	return l.db, nil
}

// loader fills a new DB. It inserts rows at once, and collects the entries of indexes and counts for later.
type loader struct {
	db     *DB
	owner  *owner                         // lets the trees change their nodes in place; it is only read
	ids    map[*Index]map[string][]string // by key
	counts map[*Count]map[string]int
}

// add adds a row. It returns false if the id was added before.
func (l *loader) add(t *Table, row any) bool {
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
			counts := inner(l.counts, c)
			counts[key]++
			if len(counts) == maxCounts {
				l.flush(c)
			}
		}
	}
	return true
}

// maxCounts is how many keys of a count are collected: more than there are nodes, but few enough for the CPU's cache.
const maxCounts = 1 << 14

// flush adds what was collected for a count to its tree.
func (l *loader) flush(c *Count) {
	t, counts := &l.db.trees[c.tree], l.counts[c]
	for _, key := range slices.Sorted(maps.Keys(counts)) {
		replaced := t.set(l.owner, key, counts[key])
		if before, ok := replaced.(int); ok { // an earlier flush had the key too, so store the sum instead
			t.set(l.owner, key, before+counts[key])
		}
	}
	clear(counts)
}

// inner returns the map for a key, and creates it if there is none.
func inner[K comparable, V any](outer map[K]map[string]V, key K) map[string]V {
	if outer[key] == nil {
		outer[key] = map[string]V{}
	}
	return outer[key]
}

// index fills the indexes and counts, concurrently, and then the rankings. Each goroutine has its own tree.
func (l *loader) index(rankings []*Ranking) {
	var trees sync.WaitGroup
	for x, ids := range l.ids {
		trees.Go(func() {
			for _, key := range slices.Sorted(maps.Keys(ids)) {
				for _, id := range ids[key] {
					l.db.trees[x.tree].set(l.owner, entry(key, id), true)
				}
			}
		})
	}
	for c := range l.counts {
		trees.Go(func() { l.flush(c) })
	}
	trees.Wait()
	for _, r := range rankings {
		for row := range l.db.Prefix(r.table, "") {
			l.db.trees[r.tree].set(l.owner, r.entry(l.db, r.table.id(row)), true)
		}
	}
}
