package store

import (
	"crypto/cipher"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
)

// keyMark is the name of a record in the log's file that shows that the log is encrypted: an empty
// text, sealed with the key. It distinguishes a wrong or missing key from a corrupt log before anything
// is decoded.
var keyMark = []byte("orch-sealed")

// markKey records in a new log that it is encrypted, unless aead is nil.
func markKey(stable raft.StableStore, aead cipher.AEAD) error {
	_, err := stable.Get(keyMark) // the error is raft-boltdb's "not found"
	isMarked := err == nil
	if aead == nil || isMarked {
		return nil
	}
	// The mark is sealed like an empty entry with index 0, for which sealedLog needs no store.
	return stable.Set(keyMark, (&sealedLog{aead: aead}).seal(&raft.Log{}, sealedData, nil))
}

// isNew reports whether a log was created, but never initialized. The names of the buckets are raft-boltdb's.
func isNew(path string) (unused bool, err error) {
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true, Timeout: time.Second})
	if err != nil {
		return false, fmt.Errorf("cannot open the raft log %s: %w", path, err)
	}
	defer db.Close()
	err = db.View(func(tx *bbolt.Tx) error {
		unused = tx.ID() <= 1 // bbolt creates a file with the transactions 0 and 1
		if unused {
			return nil
		}
		if tx.Bucket([]byte("conf")) == nil || tx.Bucket([]byte("logs")) == nil {
			return corrupt(path, "a bucket is missing")
		}
		return nil
	})
	return unused, err
}

// checkKey returns an error if a log was created with another key than aead's (nil: none).
func checkKey(bolt *raftboltdb.BoltStore, path string, aead cipher.AEAD) error {
	wrong := func(how string) error { return fmt.Errorf("the raft log %s %s: nothing was changed", path, how) }
	mark, _ := bolt.Get(keyMark) // nil if it is missing
	// These are 0 if they are missing. They only tell whether the log has been used; checkContent checks them.
	term, _ := bolt.GetUint64(termKey)
	last, _ := bolt.LastIndex()
	switch {
	case aead == nil && mark != nil:
		return wrong("is encrypted, and no key was given")
	case aead == nil:
		return nil
	case mark == nil && term == 0 && last == 0:
		return nil // nothing was written yet, so any key will do
	}
	logs := &sealedLog{bolt, aead, path}
	if _, err := logs.open(&raft.Log{}, sealedData, mark); err == nil {
		return nil
	}
	// The mark doesn't fit. If the key opens an entry, it is the right one, and the mark is damaged.
	first, _ := bolt.FirstIndex()
	switch {
	case logs.GetLog(first, &raft.Log{}) == nil || logs.GetLog(last, &raft.Log{}) == nil:
		return corrupt(path, "the mark of its key is invalid")
	case mark == nil:
		return wrong("is not encrypted, and a key was given")
	}
	return wrong("can't be decrypted: it was encrypted with a different key")
}
