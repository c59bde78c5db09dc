package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"orch/internal/wake"
)

// storedSnapshot is a folder of raft's snapshot store.
type storedSnapshot struct {
	id, path    string
	term, index uint64
	damage      error // nil: it can be read
}

// checkSnapshots returns the newest snapshot that can be read, or the zero value, and the damaged ones that are newer.
func checkSnapshots(snaps raft.SnapshotStore, dir string) (usable storedSnapshot, newer []storedSnapshot, err error) {
	all, err := listSnapshots(dir)
	if err != nil {
		return storedSnapshot{}, nil, err
	}
	for _, s := range all {
		switch err := s.read(snaps); {
		case err == nil:
			return s, newer, nil
		case isHostError(err): // it says nothing about the snapshot, which may be intact
			return storedSnapshot{}, nil, fmt.Errorf("cannot read the snapshot %s: %w", s.path, err)
		case IsDamage(err):
			s.damage = err
		default:
			s.damage = damaged("the snapshot %s is corrupt (%w)", s.path, err)
		}
		newer = append(newer, s)
	}
	return storedSnapshot{}, newer, nil
}

// listSnapshots returns the complete snapshots, newest first. It goes by the names of the folders, TERM-INDEX-TIME, as
// raft's list leaves out a snapshot whose meta.json is damaged.
func listSnapshots(dir string) ([]storedSnapshot, error) {
	folders, err := os.ReadDir(filepath.Join(dir, snapshotFolder))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("cannot read the snapshots: %w", err)
	}
	var all []storedSnapshot
	for _, folder := range folders {
		s := storedSnapshot{id: folder.Name(), path: filepath.Join(dir, snapshotFolder, folder.Name())}
		_, err := fmt.Sscanf(s.id, "%d-%d-", &s.term, &s.index)
		if err == nil && folder.IsDir() && !strings.HasSuffix(s.id, ".tmp") {
			all = append(all, s)
		}
	}
	slices.SortFunc(all, func(a, b storedSnapshot) int {
		return cmp.Or(cmp.Compare(b.term, a.term), cmp.Compare(b.index, a.index), cmp.Compare(b.id, a.id))
	})
	return all, nil
}

// read reads a whole snapshot, to see whether it is intact.
func (s storedSnapshot) read(snaps raft.SnapshotStore) error {
	meta, r, err := snaps.Open(s.id)
	if err != nil {
		return err
	}
	defer r.Close()
	size, err := io.Copy(io.Discard, r)
	if err != nil {
		return err
	}
	matchesName := meta.ID == s.id && meta.Index == s.index && meta.Term == s.term
	if !matchesName || meta.Size != size || meta.Version != raft.SnapshotVersionMax {
		return errors.New("its meta.json doesn't match it")
	}
	return nil
}

// setSnapshotsAside moves damaged snapshots away, and returns a sentence about the first. all must not be empty.
func setSnapshotsAside(dir string, all []storedSnapshot) (string, error) {
	var paths []string
	for _, s := range all {
		paths = append(paths, s.path)
	}
	aside, err := moveAside(dir, paths...)
	return fmt.Sprintf("%v; nothing was lost, and it is now in %s", all[0].damage, aside), err
}

// watchedSnapshots signals when raft lists the snapshots, which it does to send one to another engine.
type watchedSnapshots struct {
	raft.SnapshotStore
	listed wake.Signal
}

func (w *watchedSnapshots) List() ([]*raft.SnapshotMeta, error) {
	w.listed.Set()
	return w.SnapshotStore.List()
}

// repairPause is the least time between two checks of a running store's snapshots.
const repairPause = 5 * time.Second

// repair replaces the newest snapshot if another engine needs it and it is damaged, until the store is closed. Raft
// would try to send it forever, although the state in memory is intact.
func (s *Store) repair(dir string, listed <-chan struct{}) {
	for s.await(listed) {
		if err := s.repairSnapshot(dir); err != nil {
			s.log.Error("cannot check or replace the newest snapshot", "error", err)
		}
		if !s.sleep(repairPause) {
			return
		}
	}
}

// repairSnapshot writes a new snapshot if the newest one is damaged or missing.
func (s *Store) repairSnapshot(dir string) error {
	// Raft only offers this index as text. It is 0 if there has been no snapshot.
	newest, _ := strconv.ParseUint(s.raft.Stats()["last_snapshot_index"], 10, 64)
	usable, unreadable, err := checkSnapshots(s.files.snaps, dir)
	if err != nil {
		return err
	}
	isMissing := usable.index < newest
	if unreadable == nil && !isMissing {
		return nil
	}
	// After a change of the engines, raft writes no snapshot until another entry is applied.
	ctx, cancel := context.WithTimeout(context.Background(), repairPause) // raft may never answer if it shuts down
	defer cancel()
	if err := s.Barrier(ctx); err != nil {
		return err
	}
	if err := s.Snapshot(); err != nil {
		return err
	}
	what := fmt.Sprintf("a snapshot in %s was missing; nothing was lost", filepath.Join(dir, snapshotFolder))
	if unreadable != nil {
		if what, err = setSnapshotsAside(dir, unreadable); err != nil {
			return err
		}
	}
	s.noteRepair(what)
	return nil
}

// repairNote is the last damage that a store has repaired by itself.
type repairNote struct {
	what string
	at   time.Time
}

func (s *Store) noteRepair(what string) {
	s.log.Warn("repaired the snapshots", "damage", what)
	s.repaired.Store(&repairNote{what, time.Now()})
}

// Repaired returns the damage that the store has repaired by itself within the last five minutes, or "".
func (s *Store) Repaired() string {
	if r := s.repaired.Load(); r != nil && time.Since(r.at) < 5*time.Minute {
		return r.what
	}
	return ""
}
