package store

import (
	"context"
	"crypto/cipher"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	"golang.org/x/crypto/chacha20poly1305"
)

// The names of a store's files in its folder.
const logFile, snapshotFolder = "raft.db", "snapshots"

// cachedLogs is the number of recent entries that are cached.
const cachedLogs = 128

// files are raft's persistent stores.
type files struct {
	logs     raft.LogStore
	stable   raft.StableStore
	snaps    raft.SnapshotStore
	guard    *guard      // nil: they are in memory
	aead     cipher.AEAD // nil: they aren't encrypted
	repaired string      // damage that was repaired when they were opened
}

// openFiles checks and opens the files in c.Dir, and creates missing ones. Without c.Dir, they are in memory.
func openFiles(c Config) (f files, err error) {
	if c.Dir == "" {
		m := raft.NewInmemStore()
		return files{logs: m, stable: m, snaps: raft.NewInmemSnapshotStore()}, nil
	}
	if err := os.MkdirAll(c.Dir, 0o700); err != nil {
		return f, fmt.Errorf("cannot create the data folder: %w", err)
	}
	path := filepath.Join(c.Dir, logFile)
	// Two snapshots are kept, so that the older one may stand in if the newer one is damaged; see check.go.
	if f.snaps, err = raft.NewFileSnapshotStoreWithLogger(c.Dir, 2, raftLogger(c.logger())); err != nil {
		return f, fmt.Errorf("cannot open the snapshots in %s: %w", c.Dir, err)
	}
	if c.Key != nil {
		if f.aead, err = chacha20poly1305.NewX(c.Key); err != nil {
			return f, fmt.Errorf("cannot encrypt the raft log %s: its key has %d bytes, not %d",
				path, len(c.Key), chacha20poly1305.KeySize)
		}
		f.snaps = &sealedSnapshots{f.snaps, f.aead, filepath.Join(c.Dir, snapshotFolder)}
	}
	found, err := f.check(c)
	if err != nil {
		return f, err
	}
	if len(found.dispensable) > 0 {
		if f.repaired, err = setSnapshotsAside(c.Dir, found.dispensable); err != nil {
			return f, err
		}
	}
	if err := f.openLog(c.Dir, found.entries); err != nil {
		f.close()
		return f, err
	}
	return f, nil
}

// openLog opens the log for writing. An entry passes through a cache, the guard and the encryption on its way to bbolt.
func (f *files) openLog(dir string, mustExist indexRange) error {
	path := filepath.Join(dir, logFile)
	bolt, err := raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: &bbolt.Options{Timeout: time.Second}})
	if err != nil {
		return fmt.Errorf("cannot open the raft log %s: %w", path, err)
	}
	f.guard = &guard{path: path, bolt: bolt, logs: f.decrypted(bolt, dir), mustExist: mustExist}
	f.guard.damage, f.guard.reportDamage = context.WithCancelCause(context.Background())
	f.stable = f.guard
	if f.guard.file, err = os.Stat(path); err != nil {
		return fmt.Errorf("cannot open the raft log: %w", err)
	}
	if err := markKey(f.stable, f.aead); err != nil { // lets the next start tell a wrong key from damage
		return fmt.Errorf("cannot write the raft log %s: %w", path, err)
	}
	// New entries are soon read again, to be sent to followers.
	f.logs, err = raft.NewLogCache(cachedLogs, f.guard)
	return err
}

// decrypted returns the entries of the log in dir as plain text.
func (f *files) decrypted(logs raft.LogStore, dir string) raft.LogStore {
	if f.aead == nil {
		return logs
	}
	return &sealedLog{logs, f.aead, filepath.Join(dir, logFile)}
}

func (f *files) close() error {
	if f.guard == nil {
		return nil
	}
	return f.guard.Close()
}

// lastIndex returns the index of the last entry in the log or in a snapshot.
func (f *files) lastIndex() (uint64, error) {
	last, err := f.logs.LastIndex()
	if err != nil {
		return 0, err
	}
	all, err := f.snaps.List() // newest first
	if len(all) > 0 {
		last = max(last, all[0].Index)
	}
	return last, err
}

// snapshotError returns the error of reading the newest snapshot, or nil. Raft itself only reports
// that it could use none.
func (f *files) snapshotError() error {
	all, err := f.snaps.List()
	if err != nil || len(all) == 0 {
		return err
	}
	_, r, err := f.snaps.Open(all[0].ID)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, r)
	return errors.Join(err, r.Close())
}
