package rows

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"weak"

	"orch/internal/testseed"
)

type row struct {
	id   string
	tags []string
}

var (
	schema  Schema
	table   = NewTable(&schema, func(r *row) string { return r.id })
	byTag   = NewIndex(&schema, table, func(r *row) []string { return r.tags })
	byTags  = NewCount(&schema, table, func(r *row) string { return strings.Join(r.tags, "") })
	ranking = NewRanking(&schema, table, byTags)
)

// twin is a DB with a map that has the same rows.
type twin struct {
	db   *DB
	rows map[string]any
}

// next returns the result of a random transaction, whose changes must lead from one to the other.
func (w twin) next(t *testing.T, r *rand.Rand) twin {
	x, want := w.db.Begin(), maps.Clone(w.rows)
	deletes := r.Float64()
	for range r.IntN(1500) {
		one := &row{id: fmt.Sprint(r.IntN(3000))}
		for range r.IntN(3) {
			one.tags = append(one.tags, fmt.Sprint(r.IntN(12)))
		}
		if r.Float64() < deletes {
			x.Delete(table, one)
			delete(want, one.id)
		} else {
			x.Put(table, one)
			want[one.id] = one
		}
	}
	db, changes := x.Commit()
	got := maps.Clone(w.rows)
	for _, c := range changes {
		if c.After == nil {
			delete(got, table.ID(c.Before))
		} else if got[table.ID(c.After)] = c.After; c.Before != w.rows[table.ID(c.After)] {
			t.Errorf("%v was not %v before", c.After, c.Before)
		}
	}
	if !maps.Equal(got, want) {
		t.Error("the changes lead to other rows")
	}
	return twin{db, want}
}

func (w twin) load(ids ...string) (*DB, error) {
	return schema.Load(Source{
		Next: func(buf []byte) ([]byte, error) {
			n := min(len(ids), 7)
			for _, id := range ids[:n] {
				buf = append(append(buf, id...), '\n')
			}
			ids = ids[n:]
			return buf, nil
		},
		NewDecoder: func() func([]byte, func(*Table, any)) error {
			return func(chunk []byte, add func(*Table, any)) error {
				for line := range bytes.Lines(chunk) {
					add(table, w.rows[string(line[:len(line)-1])])
				}
				return nil
			}
		},
	})
}

// loaded returns the same rows from Load.
func (w twin) loaded(t *testing.T, inOrder bool) twin {
	ids := slices.Collect(maps.Keys(w.rows))
	if inOrder {
		slices.Sort(ids)
	}
	db, err := w.load(ids...)
	if err != nil {
		t.Fatal(err)
	}
	return twin{db, w.rows}
}

func TestLoadRefusesAnIDTwice(t *testing.T) {
	w := twin{rows: map[string]any{"a": &row{id: "a"}}}
	if _, err := w.load(slices.Repeat([]string{"a"}, 100_000)...); err == nil {
		t.Error("no error")
	}
}

func TestLoadCountsManyKeys(t *testing.T) {
	const keys = maxCounts + 100
	w := twin{rows: map[string]any{}}
	for i := range 3 * keys {
		w.rows[fmt.Sprint(i)] = &row{fmt.Sprint(i), []string{fmt.Sprint(i % keys)}}
	}
	db := w.loaded(t, true).db
	for key := range keys {
		if n := db.Count(byTags, fmt.Sprint(key)); n != 3 {
			t.Fatalf("key %d has %d rows", key, n)
		}
	}
}

// Indexes, counts and rankings equal recomputed ones in every DB, whatever was started on it at the same time.
func TestAgainstAMap(t *testing.T) {
	all := []twin{{schema.Empty(), map[string]any{}}}
	random := testseed.Rand(t)
	for round := range 30 {
		var work sync.WaitGroup
		var forks [2]twin
		for i := range forks {
			own := rand.New(rand.NewPCG(random.Uint64(), 0))
			work.Go(func() { forks[i] = all[len(all)-1].next(t, own) })
		}
		work.Wait()
		all = append(all, forks[:]...)
		if round%3 == 0 {
			all = append(all, forks[0].loaded(t, round%2 == 0))
		}
	}
	for i, w := range all {
		ranked, counts := slices.Sorted(maps.Keys(w.rows)), w.db.Counts(byTags, "")
		slices.SortStableFunc(ranked, func(a, b string) int { return counts[a] - counts[b] })
		if !slices.Equal(slices.Collect(w.db.Ranked(ranking)), ranked) {
			t.Errorf("DB %d has another ranking", i)
		}
		key, count := fmt.Sprint(i%12), 0
		var prefixed, tagged []any
		for _, id := range slices.Sorted(maps.Keys(w.rows)) {
			r := w.rows[id].(*row)
			if strings.HasPrefix(id, key) {
				prefixed = append(prefixed, r)
			}
			if slices.Contains(r.tags, key) {
				tagged = append(tagged, r)
			}
			if strings.Join(r.tags, "") == key {
				count++
			}
			if w.db.Get(table, id) != r {
				t.Fatalf("DB %d has lost %v", i, r)
			}
		}
		if !slices.Equal(slices.Collect(w.db.Prefix(table, key)), prefixed) || w.db.Len(table) != len(w.rows) ||
			!slices.Equal(slices.Collect(w.db.Find(byTag, key)), tagged) || w.db.Count(byTags, key) != count ||
			w.db.Counts(byTags, key[:1])[key[1:]] != count {
			t.Errorf("DB %d differs for %q", i, key)
		}
	}
}

// Rows are created and replaced in turns, as tasks are.
func TestReplacedRowsAreFreed(t *testing.T) {
	db, old := schema.Empty(), []weak.Pointer[row]{}
	for batch := range 50 {
		for _, replaces := range []bool{false, true} {
			x := db.Begin()
			for i := range 1000 {
				r := &row{fmt.Sprintf("%02d.%03d", batch, i), []string{fmt.Sprint(i % 100)}}
				if x.Put(table, r); !replaces {
					old = append(old, weak.Make(r))
				}
			}
			db, _ = x.Commit()
		}
	}
	runtime.GC()
	kept := len(slices.DeleteFunc(old, func(p weak.Pointer[row]) bool { return p.Value() == nil }))
	if kept > 0 {
		t.Errorf("%d replaced rows are still in memory", kept)
	}
	runtime.KeepAlive(db)
}

func TestKeysWithZeroBytes(t *testing.T) {
	x := schema.Empty().Begin()
	x.Put(table, &row{"1", []string{"a"}})
	x.Put(table, &row{"2", []string{"a\x00b"}})
	db, _ := x.Commit()
	for key, want := range map[string]string{"a": "1", "a\x00b": "2"} {
		if got := slices.Collect(db.IDs(byTag, key)); !slices.Equal(got, []string{want}) {
			t.Errorf("%q finds %q, want %q", key, got, want)
		}
	}
}
