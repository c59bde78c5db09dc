// Package rows keeps rows in memory, in tables that are sorted by id and may have further indexes. A DB that was
// committed never changes: a transaction copies the nodes of the B-trees that it writes to. So any number of goroutines
// may read a DB or begin transactions on it, each of which results in a DB of its own.
package rows

import (
	"iter"
	"strings"
	"sync/atomic"
)

// Schema declares tables. The zero value has none. It must not change once it has a DB.
type Schema struct {
	trees    int
	tables   int
	rankings []*Ranking
}

// Table holds rows, which are pointers of one type.
type Table struct {
	tree    int
	id      func(any) string
	indexes []*Index
	counts  []*Count
	ranking *Ranking // may be nil
}

// Index finds the rows of a table by keys, which needn't be unique. It only has their ids, so a write that leaves a
// row's keys as they are doesn't change it.
type Index struct {
	tree  int
	table *Table
	keys  func(any) []string
}

// Count counts the rows of a table by a key.
type Count struct {
	tree    int
	key     func(any) string
	ranking *Ranking // may be nil
}

// next reserves a position in DB.trees. Each table, index, count and ranking has its own tree.
func (s *Schema) next() int {
	s.trees++
	return s.trees - 1
}

// NewTable declares a table.
func NewTable[T any](s *Schema, id func(T) string) *Table {
	s.tables++
	return &Table{tree: s.next(), id: func(row any) string { return id(row.(T)) }}
}

// Tables returns the number of tables.
func (s *Schema) Tables() int { return s.tables }

// NewIndex declares an index. A row may have any number of keys, which are UTF-8.
func NewIndex[T any](s *Schema, t *Table, keys func(T) []string) *Index {
	x := &Index{tree: s.next(), table: t, keys: func(row any) []string {
		if row == nil {
			return nil
		}
		return keys(row.(T))
	}}
	t.indexes = append(t.indexes, x)
	return x
}

// NewCount declares a count. Rows with an empty key aren't counted.
func NewCount[T any](s *Schema, t *Table, key func(T) string) *Count {
	c := &Count{tree: s.next(), key: func(row any) string {
		if row == nil {
			return ""
		}
		return key(row.(T))
	}}
	t.counts = append(t.counts, c)
	return c
}

// ID returns the id of a row.
func (t *Table) ID(row any) string { return t.id(row) }

// DB is the rows at one moment.
type DB struct {
	trees []tree
	reads *atomic.Int64 // may be nil
}

// Empty returns a DB without rows.
func (s *Schema) Empty() *DB { return &DB{trees: make([]tree, s.trees)} }

// Metered returns the same rows in a DB that adds each row that it returns to reads, as do those that result from it.
func (db *DB) Metered(reads *atomic.Int64) *DB { return &DB{db.trees, reads} }

// read counts one read if the DB is metered, and returns row.
func (db *DB) read(row any) any {
	if db.reads != nil {
		db.reads.Add(1)
	}
	return row
}

// Get returns a row by its id, or nil.
func (db *DB) Get(t *Table, id string) any { return db.read(db.trees[t.tree].get(id)) }

// Last returns the row with the highest id, or nil.
func (db *DB) Last(t *Table) any { return db.read(db.trees[t.tree].last()) }

// Len returns the number of rows in a table.
func (db *DB) Len(t *Table) int { return db.trees[t.tree].len }

// Count returns the number of rows with a key.
func (db *DB) Count(c *Count, key string) int {
	n, _ := db.trees[c.tree].get(key).(int)
	return n
}

// Counts returns the counts whose keys start with prefix, by the rest of their keys. It omits counts of 0.
func (db *DB) Counts(c *Count, prefix string) map[string]int {
	all := map[string]int{}
	db.trees[c.tree].ascend(prefix, func(key string, n any) bool {
		rest, ok := strings.CutPrefix(key, prefix)
		if ok {
			all[rest] = db.read(n).(int)
		}
		return ok
	})
	return all
}

// Prefix returns the rows whose ids start with prefix, by id. A transaction must not write during the iteration.
func (db *DB) Prefix(t *Table, prefix string) iter.Seq[any] {
	return func(yield func(any) bool) {
		db.trees[t.tree].ascend(prefix, func(id string, row any) bool {
			return strings.HasPrefix(id, prefix) && yield(db.read(row))
		})
	}
}

// Find is like Prefix for the rows with a key.
func (db *DB) Find(x *Index, key string) iter.Seq[any] {
	return func(yield func(any) bool) {
		db.IDs(x, key)(func(id string) bool { return yield(db.trees[x.table.tree].get(id)) })
	}
}

// IDs is like Find, but faster, as it only returns the ids.
func (db *DB) IDs(x *Index, key string) iter.Seq[string] {
	return func(yield func(string) bool) {
		prefix := entry(key, "")
		db.trees[x.tree].ascend(prefix, func(e string, _ any) bool {
			id, ok := strings.CutPrefix(e, prefix)
			if ok {
				db.read(nil)
			}
			return ok && yield(id)
		})
	}
}

// entry returns the entry of an index for a row's key. A byte 0 in the key would end it early, and the rest would be
// taken for an id, so it is replaced by a byte that UTF-8 doesn't have.
func entry(key, id string) string {
	if strings.IndexByte(key, 0) >= 0 {
		key = strings.ReplaceAll(key, "\x00", "\xff")
	}
	return key + "\x00" + id
}
