package store

import (
	"context"
	"fmt"
	"path/filepath"
	"strconv"
	"time"

	"github.com/hashicorp/raft"

	"orch/internal/wake"
)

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

// startSnapshotRepair replaces the newest snapshot whenever another engine needs it and it is damaged. Raft would try
// to send it forever, although the state in memory is intact.
func (s *Store) startSnapshotRepair(dir string, snaps *watchedSnapshots) {
	// NewRaft always lists them, so this doesn't block. That signal is dropped, as they have only just been checked.
	<-snaps.listed.C()
	s.background.Go(func() {
		for s.await(snaps.listed.C()) {
			if err := s.repairSnapshot(dir); err != nil {
				s.log.Error("cannot check or replace the newest snapshot", "error", err)
			}
			if !s.sleep(repairPause) {
				return
			}
		}
	})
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
