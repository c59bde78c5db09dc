package rows

import "slices"

// Change is one row that a transaction changed: Before is nil for a new row, After for a deleted one.
type Change struct{ Before, After any }

// Txn is a transaction, for one goroutine. Its DB has its writes. To abort it, drop it.
type Txn struct {
	*DB
	owner   *owner // marks the tree nodes that it may change in place; it copies all others
	changes []Change
	newest  map[rowID]int    // the position of each row's change in changes
	ranked  map[rowID]string // see noteRank
}

type rowID struct {
	table *Table
	id    string
}

// Begin starts a transaction.
func (db *DB) Begin() *Txn {
	return &Txn{
		DB: &DB{slices.Clone(db.trees), db.reads}, owner: &owner{},
		newest: map[rowID]int{}, ranked: map[rowID]string{},
	}
}

// Put inserts or replaces a row, which must not be changed afterwards.
func (x *Txn) Put(t *Table, row any) { x.track(t, t.id(row), row) }

// Delete deletes the row with the id of row, if there is one.
func (x *Txn) Delete(t *Table, row any) { x.track(t, t.id(row), nil) }

// Grow prepares a transaction that has no writes yet for about n of them.
func (x *Txn) Grow(n int) {
	if len(x.changes) == 0 {
		x.changes = make([]Change, 0, n)
		x.newest = make(map[rowID]int, n)
	}
}

// Commit ends the transaction. It returns its rows, and one change for each that was written, in the order of their
// last writes.
func (x *Txn) Commit() (*DB, []Change) {
	x.updateRanks()
	return x.DB, slices.DeleteFunc(x.changes, func(c Change) bool { return c == Change{} })
}

// track writes a row, or deletes it for nil, and records the change.
func (x *Txn) track(t *Table, id string, row any) {
	before := x.write(t, id, row)
	if i, again := x.newest[rowID{t, id}]; again {
		// The two changes become one at the end of the list. Commit drops the empty one that is left here.
		before = x.changes[i].Before
		x.changes[i] = Change{}
	}
	x.newest[rowID{t, id}] = len(x.changes)
	x.changes = append(x.changes, Change{before, row})
}

// write sets the row with an id, or deletes it for nil, and returns the one before.
func (x *Txn) write(t *Table, id string, row any) (old any) {
	x.noteRank(t.ranking, id) // before the write, as Commit needs the row's old entry in the ranking
	if row == nil {
		old = x.trees[t.tree].delete(x.owner, id)
	} else {
		old = x.trees[t.tree].set(x.owner, id, row)
	}
	for _, index := range t.indexes {
		had, keys := index.keys(old), index.keys(row)
		for _, key := range had {
			if !slices.Contains(keys, key) {
				x.trees[index.tree].delete(x.owner, entry(key, id))
			}
		}
		for _, key := range keys {
			if !slices.Contains(had, key) {
				x.trees[index.tree].set(x.owner, entry(key, id), true)
			}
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

// add adds n to the count of a key.
func (x *Txn) add(c *Count, key string, n int) {
	if key == "" {
		return
	}
	x.noteRank(c.ranking, key)
	n += x.Count(c, key)
	if n == 0 {
		x.trees[c.tree].delete(x.owner, key)
	} else {
		x.trees[c.tree].set(x.owner, key, n)
	}
}
