package projectfolder

import (
	"bytes"
	"encoding/gob"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"orch/agent/runtime/volumefiles"
	"orch/engine/api"
	"orch/internal/atomicfile"
)

// record is what a node remembers about a volume. Its maps are by path.
type record struct {
	// Base has what the project has put into the volume. Whatever differs from that was written by a task.
	Base volumefiles.Files
	// Pending has the changes that a delivery is about to make. After a crash, they must not be taken for a task's.
	Pending volumefiles.Files
	// Offered has the digests that the previous request asked for, whether or not they were delivered.
	Offered map[string]string
	// Lacked has the newest digest of each file that a request asked for while the volume had something else.
	Lacked map[string]string
	// Successors has, for each file that a request dropped, the files that it added. One may be the file's new name.
	Successors map[string][]string
	// Deleted has the files that deliveries have deleted, so that a rollback can bring them back.
	Deleted map[string]bool
	// Kept has the files that no delivery deletes, because they have been in use without a release that declares them.
	Kept map[string]bool
	// Adopted has the files that a task has written, and that an operator has then copied into the project.
	Adopted map[string]adoption
	// MountPoints has Request.MountPoints of all tasks so far. They stay in the volume when their mounts are gone.
	MountPoints map[string]bool

	// See legacy_originals.go.
	RemembersOriginals bool
	Originals          map[string]file
}

// adoption is a task's version of a file that has become the project's.
type adoption struct {
	Digest     string
	Supersedes []string // the digests that the file had in the releases until then
}

func newRecord() *record {
	return &record{
		Base: volumefiles.Files{}, Pending: volumefiles.Files{}, Offered: map[string]string{},
		Deleted: map[string]bool{}, Kept: map[string]bool{}, Adopted: map[string]adoption{},
		MountPoints: map[string]bool{}, Originals: map[string]file{},
		Lacked: map[string]string{}, Successors: map[string][]string{},
	}
}

func (f Folder) recordPath() string { return filepath.Join(f.StateDir, "record") }

// loadRecord returns nil if the volume has no record.
func (f Folder) loadRecord() (*record, error) {
	saved, err := os.ReadFile(f.recordPath())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	rec := newRecord()
	if err := gob.NewDecoder(bytes.NewReader(saved)).Decode(rec); err != nil {
		return nil, fmt.Errorf("%s on its node is damaged, so delete that file: %w", f.recordPath(), err)
	}
	return rec, nil
}

func (f Folder) saveRecord(rec *record) error {
	var encoded bytes.Buffer
	if err := gob.NewEncoder(&encoded).Encode(rec); err != nil {
		return err
	}
	if err := os.MkdirAll(f.StateDir, 0o700); err != nil {
		return err
	}
	return atomicfile.WriteFile(f.recordPath(), encoded.Bytes(), 0o600)
}

// firstRecord returns the record of a volume that has none: it is new, was moved or restored, or is from an earlier
// version of orch. The stack's releases stand in for it: a file with the content of one is the project's.
func (f Folder) firstRecord(v *api.VolumeSpec) *record {
	rec := newRecord()
	declared := declaredFiles(v)
	for name, want := range declared {
		rec.Offered[name] = want.Digest
	}
	if f.LegacyBase != nil {
		maps.Copy(rec.Base, f.LegacyBase)
		return rec
	}

	rec.RemembersOriginals = !v.DeliversEdits
	for name, digests := range releasedDigests(v) {
		want := declared[name]
		has := readFile(f.Root, name)
		switch {
		case len(digests) == 1: // the project has never changed it
			rec.setBase(name, want.File)
		case has.Digest == want.Digest:
			rec.setBase(name, want.File)
		case slices.Contains(digests, has.Digest):
			rec.setBase(name, has.File)
			rec.RemembersOriginals = true // the volume is behind its releases, as 0.1.0 left it
			// 0.1.0 went on serving files that a later checkout lacked, such as uploads.
			rec.Kept[name] = want.Digest == missing
		case want.Digest != missing: // a task has changed it, and it is unknown from which version
			// No content matches this base, so the file counts as changed by a task, and no delivery replaces it.
			rec.setBase(name, volumefiles.File{Digest: unreadable})
		}
	}
	return rec
}

func (rec *record) setBase(name string, version volumefiles.File) {
	if version.Digest != missing {
		rec.Base[name] = version
		delete(rec.Deleted, name)
		return
	}
	delete(rec.Base, name)
	delete(rec.Kept, name)
	delete(rec.Successors, name)
	delete(rec.Adopted, name)
}

// noteDelivered records that a delivery has given a path a version, which may be a missing one.
func (rec *record) noteDelivered(name string, version volumefiles.File) {
	if version.Digest == missing {
		rec.Deleted[name] = true
	}
	rec.setBase(name, version)
}

// settleInterrupted records the pending changes that were made before their delivery was interrupted.
func (rec *record) settleInterrupted(digestAt func(name string) string) {
	for name, version := range rec.Pending {
		onlyChangesMode := version.Digest == rec.Base[name].Digest // no digest shows that, so it is done again
		if !onlyChangesMode && digestAt(name) == version.Digest {
			rec.noteDelivered(name, version)
		}
	}
	clear(rec.Pending)
}

// updateRecord records what a request shows before anything is delivered.
func (c *comparison) updateRecord(req Request) {
	released := releasedDigests(req.Volume)
	for name := range c.actual {
		c.noteAgreement(name, released[name])

		// A release only drops a file of its predecessors on purpose. But a stack that was removed and deployed again
		// has no predecessors, and may come from a checkout that lacks the file. A running task is exempt: it doesn't
		// know the release that has just failed, and must get rid of that release's files.
		isDropped := c.wanted[name].Digest == missing && c.record.Base[name].Digest != missing
		if isDropped && released[name] == nil && !req.IsRunning {
			c.record.Kept[name] = true
		}
		if isDropped && released[name] != nil && c.record.Offered[name] != missing {
			c.justDropped = append(c.justDropped, name)
		}
	}
	c.noteOffer()
}

// noteOffer records how the wanted files differ from the previous request and from the volume.
func (c *comparison) noteOffer() {
	rec := c.record
	var added []string
	for _, name := range sortedPaths(c.wanted) {
		if rec.Offered[name] == missing {
			added = append(added, name)
		}
	}
	for name := range rec.Offered {
		if c.wanted[name].Digest == missing {
			rec.Successors[name] = added
		}
	}
	clear(rec.Offered)
	for name, want := range c.wanted {
		rec.Offered[name] = want.Digest
		if c.isOutdated(name) {
			rec.Lacked[name] = want.Digest
		}
	}
}

// noteAgreement makes a file the project's again if it has got the wanted content without a delivery.
func (c *comparison) noteAgreement(name string, released []string) {
	base := c.record.Base[name]
	want := c.wanted[name]
	if base.Digest == want.Digest || c.actual[name].Digest != want.Digest {
		return
	}
	// A developer may have downloaded production's database. It stays data, or the next test on the laptop would
	// replace it.
	if want.isBinary() {
		return
	}
	// If the project had this content before the volume did, an operator has delivered it with `orch cp`. Otherwise a
	// task has written it, and earlier releases have served it, so a rollback must leave it alone.
	if want.Digest != missing && c.record.Lacked[name] != want.Digest {
		c.record.Adopted[name] = adoption{Digest: want.Digest, Supersedes: released}
		if base.Digest == missing {
			c.record.Kept[name] = true
		}
	}
	c.record.setBase(name, want.File)
}
