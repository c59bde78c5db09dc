package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	bbolterrors "go.etcd.io/bbolt/errors"
)

// The check of a store's files before raft gets them. It goes from the bottom up, because each step relies on the one
// before: bbolt's pages (check_pages.go), the key (key.go), the snapshots (check_raft_snapshots.go), and the entries.
//
// A damaged snapshot needn't be fatal. If the snapshot at index 200 is damaged, but the snapshot at 100 is intact and
// the log has all entries from 101 on, nothing is lost, and the damaged one is dispensable.
//
// The check is stricter with Config.Replicated. Other engines rely on what this one has acknowledged, and it can get a
// new copy of the log from them. A lone engine has to continue with what it has.

// termKey is the name under which raft stores its current term.
var termKey = []byte("CurrentTerm")

// checkResult describes files that can be used.
type checkResult struct {
	entries     indexRange       // after the newest snapshot that can be read
	dispensable []storedSnapshot // damaged, but the log has their content
}

// check reads the log and the newest snapshots of a store that isn't running, and changes nothing. It returns an error
// if they can't be used.
func (f *files) check(c Config) (found checkResult, err error) {
	path := filepath.Join(c.Dir, logFile)
	if _, err := os.Stat(path); errors.Is(err, os.ErrNotExist) {
		return found, nil
	}
	// This takes the file's lock, and reads only its meta pages.
	bolt, openErr := raftboltdb.New(raftboltdb.Options{
		Path: path, BoltOptions: &bbolt.Options{ReadOnly: true, Timeout: time.Second},
	})
	if errors.Is(openErr, bbolterrors.ErrTimeout) {
		return found, fmt.Errorf("the raft log %s is in use by another orch", path)
	}
	if openErr == nil {
		defer bolt.Close()
	}
	// Damage explains more than the error of opening a damaged file, so it comes first.
	switch hasBadMetaPage, err := checkPages(path); {
	case err != nil:
		return found, err
	case openErr != nil:
		return found, fmt.Errorf("cannot open the raft log %s: %w", path, openErr)
	case hasBadMetaPage && c.Replicated:
		return found, corrupt(path, "a meta page is invalid, so the last entry or vote may be lost")
	}
	err = catchPanic(path, func() error {
		if empty, err := isNew(path); empty || err != nil {
			return err
		}
		if err := checkKey(bolt, path, f.aead); err != nil {
			return err
		}
		found, err = f.checkContent(c, bolt)
		return err
	})
	return found, err
}

// checkContent checks that the newest snapshot that can be read and the entries after it leave no gap.
func (f *files) checkContent(c Config, bolt *raftboltdb.BoltStore) (found checkResult, err error) {
	path, logs := filepath.Join(c.Dir, logFile), f.decrypted(bolt, c.Dir)
	usable, dispensable, err := checkSnapshots(f.snaps, c.Dir)
	if err != nil {
		return found, err
	}
	first, firstErr := logs.FirstIndex()
	last, lastErr := logs.LastIndex()
	if err := errors.Join(firstErr, lastErr); err != nil {
		return found, fmt.Errorf("cannot read the raft log %s: %w", path, err)
	}
	// A damaged snapshot is only dispensable if the log leads from the usable one up to it.
	continuesUsable := first <= usable.index+1
	for _, s := range dispensable {
		if s.index <= usable.index {
			continue // it is only newer by its term or time, and covers no further entries
		}
		if !continuesUsable || !hasEntry(logs, s.index, s.term) {
			return found, s.damage
		}
	}

	toRead := indexRange{usable.index + 1, last}
	hasEntries := first > 0
	if c.Replicated && hasEntries { // other engines may need the entries that the snapshot contains, too
		toRead.first = min(toRead.first, first)
	}
	term, err := checkEntries(logs, path, toRead, usable)
	if err != nil {
		return found, err
	}
	// An engine that has lost its term could vote twice in one.
	storedTerm, _ := bolt.GetUint64(termKey) // 0 if it is missing
	if c.Replicated && storedTerm < term {
		return found, corrupt(path, fmt.Sprintf("its term is %d, but it has entries of term %d", storedTerm, term))
	}
	// Only these are sure to have no gap, so only these count as lost if the guard misses one later.
	afterSnapshot := indexRange{max(first, usable.index+1), last}
	return checkResult{entries: afterSnapshot, dispensable: dispensable}, nil
}

func hasEntry(logs raft.LogStore, index, term uint64) bool {
	var l raft.Log
	return logs.GetLog(index, &l) == nil && l.Term == term
}

// checkEntries reads a range of entries, and returns the highest term among them and the snapshot.
func checkEntries(logs raft.LogStore, path string, entries indexRange, snap storedSnapshot) (term uint64, err error) {
	term = snap.term
	for i := entries.first; i <= entries.last; i++ {
		var l raft.Log
		err := readEntry(logs, path, i, &l)
		if errors.Is(err, raft.ErrLogNotFound) {
			if i <= snap.index {
				continue // a snapshot that was installed by a leader leaves a gap before it
			}
			return 0, damaged("the raft log %s lacks entry %d, and no snapshot has it", path, i)
		}
		if err != nil {
			return 0, err
		}
		term = max(term, l.Term)
	}
	return term, nil
}

// readEntry reads an entry. Its error is raft.ErrLogNotFound, bbolt's error for a closed file, or damage. An entry with
// another index or an unknown type counts as damage.
func readEntry(logs raft.LogStore, path string, index uint64, l *raft.Log) error {
	switch err := logs.GetLog(index, l); {
	case errors.Is(err, raft.ErrLogNotFound), errors.Is(err, bbolterrors.ErrDatabaseNotOpen), IsDamage(err):
		return err
	case err != nil, l.Index != index, l.Type > raft.LogConfiguration:
		return corrupt(path, fmt.Sprintf("entry %d can't be decoded", index))
	}
	return nil
}
