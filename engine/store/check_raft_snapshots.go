package store

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/raft"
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
		isComplete := err == nil && !strings.HasSuffix(s.id, ".tmp")
		if isComplete && folder.IsDir() && !hasFilesOfOthers(s.path) {
			all = append(all, s)
		}
	}
	slices.SortFunc(all, func(a, b storedSnapshot) int {
		return cmp.Or(cmp.Compare(b.term, a.term), cmp.Compare(b.index, a.index), cmp.Compare(b.id, a.id))
	})
	return all, nil
}

// hasFilesOfOthers reports whether a folder has entries, but neither of a snapshot's two files. On a shared disk, a
// user's folder with a date as its name would otherwise pass for the newest snapshot.
func hasFilesOfOthers(folder string) bool {
	entries, _ := os.ReadDir(folder) // one that can't be read counts as a damaged snapshot
	isOfSnapshot := func(e os.DirEntry) bool { return e.Name() == "meta.json" || e.Name() == "state.bin" }
	return len(entries) > 0 && !slices.ContainsFunc(entries, isOfSnapshot)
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
