package rows

import (
	"encoding/binary"
	"iter"
)

// Ranking orders the rows of a table by a count whose keys are their ids, and then by id. A transaction updates it when
// it commits, once for each row.
type Ranking struct {
	tree  int
	table *Table
	count *Count
}

// NewRanking declares a ranking. A table or a count can only have one.
func NewRanking(s *Schema, t *Table, c *Count) *Ranking {
	r := &Ranking{tree: s.next(), table: t, count: c}
	t.ranking = r
	c.ranking = r
	s.rankings = append(s.rankings, r)
	return r
}

// countSize is the length of the count with which the entries of a ranking start.
const countSize = 4

// entry returns the key of a row in the ranking's tree, or "" if the DB doesn't have the row. The count comes first, in
// big-endian order, so that the keys sort by it.
func (r *Ranking) entry(db *DB, id string) string {
	if db.trees[r.table.tree].get(id) == nil {
		return ""
	}
	var count [countSize]byte
	binary.BigEndian.PutUint32(count[:], uint32(db.Count(r.count, id)))
	return string(count[:]) + id
}

// Ranked returns the ids of the rows, those with the lowest count first.
func (db *DB) Ranked(r *Ranking) iter.Seq[string] {
	return func(yield func(string) bool) {
		db.trees[r.tree].ascend("", func(e string, _ any) bool {
			db.read(nil)
			return yield(e[countSize:])
		})
	}
}

// noteRank remembers the entry of a row before the first change of it or of its count. r may be nil.
func (x *Txn) noteRank(r *Ranking, id string) {
	if r == nil {
		return
	}
	if _, known := x.ranked[rowID{r.table, id}]; !known {
		x.ranked[rowID{r.table, id}] = r.entry(x.DB, id)
	}
}

// updateRanks replaces the entries that noteRank has remembered.
func (x *Txn) updateRanks() {
	for row, old := range x.ranked {
		r := row.table.ranking
		if now := r.entry(x.DB, row.id); now != old {
			x.trees[r.tree].delete(x.owner, old) // old is "" for a new row, which deletes nothing
			if now != "" {
				x.trees[r.tree].set(x.owner, now, true)
			}
		}
	}
}
