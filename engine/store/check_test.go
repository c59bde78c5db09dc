package store_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"github.com/stretchr/testify/require"

	"orch/engine/store"
	"orch/internal/testseed"
)

func replicated(c store.Config) store.Config {
	c.Replicated = true
	return c
}

func read(t *testing.T, path string) []byte {
	t.Helper()
	b, err := os.ReadFile(path)
	require.NoError(t, err)
	return b
}

// Whatever happens to a page, the log is either reported as damaged or has all its entries.
func TestEveryPageDamaged(t *testing.T) {
	t.Parallel()
	dir, log := written(t, sealed, 30)
	c, intact := replicated(sealed(dir)), read(t, log)
	want, err := store.Entries(c)
	require.NoError(t, err)
	kinds := map[string]func(page []byte){
		"zeroed":       func(page []byte) { clear(page) },
		"all ones":     func(page []byte) { copy(page, bytes.Repeat([]byte{0xff}, len(page))) },
		"fewer":        func(page []byte) { page[10]-- },
		"no elements":  func(page []byte) { page[10] = 0 },
		"huge count":   func(page []byte) { page[10], page[11] = 0xff, 0xff },
		"its own leaf": func(page []byte) { copy(page[24:32], page[:8]) },
		"bit 400":      func(page []byte) { page[400] ^= 4 },
	}
	for at := 0; at < 48; at += 3 {
		kinds[fmt.Sprint("bit ", at)] = func(page []byte) { page[at] ^= 0x41 }
	}
	found := 0
	for page := range pages(t, log) {
		for name, damage := range kinds {
			b := bytes.Clone(intact)
			damage(b[page*4096 : (page+1)*4096])
			overwrite(t, log, b)
			got, err := store.Entries(c)
			if err == nil {
				require.Equal(t, want, got, "page %d, %s", page, name)
				continue
			}
			found++
			require.True(t, store.IsDamage(err), "page %d, %s: %v", page, name, err)
			require.True(t, bytes.Equal(b, read(t, log)), "page %d, %s: the file was changed", page, name)
		}
	}
	require.Greater(t, found, len(kinds))
}

// The check of pages knows bbolt's layout, and must accept all that bbolt writes.
func TestIntactPagesPass(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "raft.db")
	bolt, err := raftboltdb.New(raftboltdb.Options{Path: path, NoSync: true})
	require.NoError(t, err)
	defer bolt.Close()
	r := testseed.Rand(t)
	first, next := uint64(1), uint64(1)
	for range 300 {
		switch some := r.Uint64N(next - first + 1); r.IntN(12) {
		case 0:
			require.NoError(t, bolt.DeleteRange(first, first+some-1))
			first += some
		case 1:
			require.NoError(t, bolt.DeleteRange(next-some, next))
			next -= some
		case 2:
			require.NoError(t, bolt.DeleteRange(first, next))
			first = next
		default:
			var batch []*raft.Log
			for range r.IntN(200) {
				batch = append(batch, &raft.Log{Index: next, Data: make([]byte, r.IntN(1<<r.IntN(15)))})
				next++
			}
			require.NoError(t, bolt.StoreLogs(batch))
		}
		torn, err := store.CheckPages(path)
		require.NoError(t, err)
		require.False(t, torn)
	}
}

// A lone engine continues with the older meta page, but one of several may have acknowledged what that lacks.
func TestInvalidMetaOfAReplicaIsDamage(t *testing.T) {
	dir, log := written(t, sealed, 5)
	_, at := newestMeta(t, log)
	flip(t, log, at+16+40)
	_, err := store.Open(replicated(sealed(dir)))
	require.True(t, store.IsDamage(err), err)
}

// The key is right if it decrypts the entries.
func TestInvalidKeyMarkIsDamage(t *testing.T) {
	dir, log := written(t, sealed, 5)
	overwrite(t, log, bytes.ReplaceAll(read(t, log), []byte("orch-sealed\x01"), []byte("orch-sealed\x03")))
	_, err := store.Open(sealed(dir))
	require.True(t, store.IsDamage(err), err)
}

func TestLostTermIsDamage(t *testing.T) {
	dir, log := written(t, sealed, 5)
	bolt, err := raftboltdb.NewBoltStore(log)
	require.NoError(t, err)
	require.NoError(t, bolt.SetUint64([]byte("CurrentTerm"), 0))
	require.NoError(t, bolt.Close())
	_, err = store.Open(replicated(sealed(dir)))
	require.True(t, store.IsDamage(err), err)
}

// A link to itself stands for a missing permission, which root doesn't notice.
func TestErrorOfTheHostIsNoDamage(t *testing.T) {
	for _, name := range []string{"raft.db", "snapshots/*/state.bin", "snapshots/*/meta.json"} {
		c := replicated(sealed(t.TempDir()))
		marked(t, c)
		path := only(t, c.Dir, name)
		require.NoError(t, os.Remove(path))
		require.NoError(t, os.Symlink(path, path))
		_, err := store.Open(c)
		require.ErrorContains(t, err, path)
		require.False(t, store.IsDamage(err), err)
		require.NoDirExists(t, filepath.Join(c.Dir, "damaged"))
	}
}

// only returns the one file in dir that matches a pattern.
func only(t *testing.T, dir, pattern string) string {
	t.Helper()
	all, err := filepath.Glob(filepath.Join(dir, pattern))
	require.NoError(t, err)
	require.Len(t, all, 1, pattern)
	return all[0]
}

// A damaged snapshot is set aside if the log still has its entries. Otherwise the store can't be opened.
func TestDamagedSnapshot(t *testing.T) {
	t.Parallel()
	for name, damage := range map[string]func(t *testing.T, folder string){
		"flipped":   func(t *testing.T, f string) { flip(t, filepath.Join(f, "state.bin"), 100) },
		"truncated": func(t *testing.T, f string) { truncate(t, filepath.Join(f, "state.bin"), 100) },
		"no state":  func(t *testing.T, f string) { require.NoError(t, os.Remove(filepath.Join(f, "state.bin"))) },
		"no meta":   func(t *testing.T, f string) { truncate(t, filepath.Join(f, "meta.json"), 0) },
	} {
		t.Run(name, func(t *testing.T) {
			c := replicated(sealed(t.TempDir()))
			want := marked(t, c)
			damage(t, only(t, c.Dir, "snapshots/*"))
			s := lead(t, c)
			defer shut(t, s)
			require.True(t, bytes.Equal(want, dump(t, s)))
			require.Contains(t, s.Repaired(), filepath.Dir(only(t, c.Dir, "damaged/*/*")))

			c = replicated(sealed(t.TempDir()))
			c.TrailingLogs = 1
			marked(t, c)
			folder := only(t, c.Dir, "snapshots/*")
			damage(t, folder)
			_, err := store.Open(c)
			require.True(t, store.IsDamage(err), err)
			require.ErrorContains(t, err, folder)

			require.NoError(t, os.RemoveAll(folder))
			_, err = store.Open(c)
			require.True(t, store.IsDamage(err), err)
		})
	}
}

func TestRecoverCreatesNoLog(t *testing.T) {
	c := sealed(t.TempDir())
	marked(t, c)
	log := filepath.Join(c.Dir, "raft.db")
	require.NoError(t, os.Remove(log))
	require.True(t, store.IsDamage(store.Recover(c)))
	require.NoFileExists(t, log)
}
