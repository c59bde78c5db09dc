package rows

import "slices"

// Change is one row that a transaction changed: Before is nil for a new row, After for a deleted one.
type Change struct{ Before, After any }

// Txn is a transaction, for one goroutine. Its DB has its writes. To abort it, drop it.
type Txn struct {
	*DB
	base    *DB
	changes []Change
	newest  map[rowID]int // in changes
}

type rowID struct {
	table *Table
	id    string
}

// Begin starts a transaction.
func (db *DB) Begin() *Txn {
	return &Txn{DB: &DB{slices.Clone(db.trees), db.reads}, base: db, newest: map[rowID]int{}}
}

// Put inserts or replaces a row, which must not be changed afterwards.
func (x *Txn) Put(t *Table, row any) { x.track(t, t.id(row), row) }

// Delete deletes the row with the id of row, if there is one.
func (x *Txn) Delete(t *Table, row any) { x.track(t, t.id(row), nil) }

// Load is like Put, but isn't among the changes of Commit.
func (x *Txn) Load(t *Table, row any) { x.write(t, t.id(row), row) }

// Commit ends the transaction. It returns its rows, and one change for each that was written, in the order of their
// last writes.
func (x *Txn) Commit() (*DB, []Change) {
	return x.DB, slices.DeleteFunc(x.changes, func(c Change) bool { return c == Change{} })
}

func (x *Txn) track(t *Table, id string, row any) {
	before := x.write(t, id, row)
	if i, again := x.newest[rowID{t, id}]; again {
		before, x.changes[i] = x.changes[i].Before, Change{}
	}
	x.newest[rowID{t, id}] = len(x.changes)
	x.changes = append(x.changes, Change{before, row})
}

// write sets the row with an id, or deletes it for nil, and returns the one before.
func (x *Txn) write(t *Table, id string, row any) (old any) {
	if row == nil {
		old, _ = x.own(t.tree).Delete(id)
	} else {
		old, _ = x.own(t.tree).Set(id, row)
	}
	for _, index := range t.indexes {
		keys := index.keys(row)
		for _, key := range index.keys(old) {
			if !slices.Contains(keys, key) {
				x.own(index.tree).Delete(entry(key, id))
			}
		}
		for _, key := range keys {
			x.own(index.tree).Set(entry(key, id), row)
		}
	}
	for _, c := range t.counts {
		if from, to := c.key(old), c.key(row); from != to {
			x.add(c, from, -1)
			x.add(c, to, 1)
		}
	}
	return old
}

func (x *Txn) add(c *Count, key string, n int) {
	if key == "" {
		return
	}
	if n += x.Count(c, key); n == 0 {
		x.own(c.tree).Delete(key)
	} else {
		x.own(c.tree).Set(key, n)
	}
}

// own returns a tree that the transaction may write to.
func (x *Txn) own(i int) *tree {
	if x.trees[i] == x.base.trees[i] {
		shared := *x.trees[i] // Copy writes to its receiver, which others read
		x.trees[i] = shared.Copy()
	}
	return x.trees[i]
}
