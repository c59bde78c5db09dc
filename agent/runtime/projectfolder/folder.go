// Package projectfolder delivers the changes of a Compose project to the volume that replaces one of its writable
// folders. Such a folder may have settings, data or both, and one rule tells them apart:
//
// A directory in which a task has written a file holds data. No file is added to it, and only its text files that no
// task has changed still follow the project. Every other directory follows the project entirely.
//
// A delivery looks at the volume (observe.go), compares that with what the node remembers (record.go), decides without
// any I/O (decide.go), and carries the plan out (apply.go). agent/DESIGN.md has the reasons.
//
// Tasks may write meanwhile. Calls of Deliver for one volume must not be concurrent.
package projectfolder

import (
	"os"
	"time"

	"orch/agent/runtime/volumefiles"
	"orch/engine/api"
)

// Folder is one copy of a volume that follows a project.
type Folder struct {
	// Root is the volume. If it is nil, the volume can't be opened, and every change is held back.
	Root *os.Root
	// StateDir is for the volume's record and its trash. It is outside the volume, so tasks don't see it.
	StateDir string
	// LegacyBase has the files that 0.2.0 has delivered to the volume, or is nil.
	LegacyBase volumefiles.Files
}

// Request says which files a task expects in the volume.
type Request struct {
	// Volume is as in the task's assignment.
	Volume *api.VolumeSpec
	// IsRunning means that the task has started earlier, and now takes its files back from a task that has ended.
	IsRunning bool
	// MountPoints are the paths in the volume that the task mounts something else on. Docker creates those.
	MountPoints []string
}

// Plan is what a delivery does. Its paths are relative to the volume, and sorted.
type Plan struct {
	Delete  []string
	Write   []string // files and links that are added or replaced
	Folders []string // empty ones that are added
	Held    Held
	// UsesTrash means that a file is replaced or deleted.
	UsesTrash bool
	// Written has some of the paths that tasks have added or changed.
	Written []string
	// Causes has a path that tasks have added, changed or deleted for each directory that doesn't get a new file.
	Causes []string
}

// Held has the paths whose changes are held back, each with its reason.
type Held map[string]api.HoldReason

// Preview returns what Deliver would do now. It changes nothing.
func (f Folder) Preview(req Request) (Plan, error) {
	c, err := f.compare(req)
	if err != nil {
		return Plan{}, err
	}
	return c.decide(), nil
}

// Deliver gives the volume the changes that the rule allows, and returns those that it still lacks.
func (f Folder) Deliver(req Request, now time.Time) (Held, error) {
	before, err := f.compare(req)
	if err != nil {
		return nil, err
	}
	if err := f.apply(before, before.decide(), now); err != nil {
		return nil, err
	}
	// The result comes from a second look, as a task may have changed a file just before its turn.
	after, err := f.compare(req)
	if err != nil {
		return nil, err
	}
	if err := f.saveRecord(after.record); err != nil {
		return nil, err
	}
	held := after.decide().Held
	if !req.Volume.DeliversEdits {
		held = after.neverDelivered(declaredFiles(req.Volume))
	}
	return held, f.expireTrash(now)
}

// Delivered returns the files that the volume has got from the project. It returns nil if that is unknown.
func (f Folder) Delivered() volumefiles.Files {
	rec, err := f.loadRecord()
	if err != nil || rec == nil {
		return nil
	}
	return rec.Base
}

// compare collects all that a decision needs, and brings the record up to date with it, in memory.
func (f Folder) compare(req Request) (*comparison, error) {
	rec, err := f.loadRecord()
	if err != nil {
		return nil, err
	}
	if rec == nil {
		rec = f.firstRecord(req.Volume)
	}
	for _, name := range req.MountPoints {
		rec.MountPoints[name] = true
	}
	rec.settleInterrupted(func(name string) string { return readFile(f.Root, name).Digest })

	c := &comparison{record: rec, wanted: declaredFiles(req.Volume), wantedFolders: declaredFolders(req.Volume)}
	// The task belongs to a release of 0.1.0, so it expects the originals; see legacy_originals.go.
	if !req.Volume.DeliversEdits && rec.RemembersOriginals {
		c.wanted = rec.originalFiles()
		c.wantedFolders = nil
	}
	c.observe(f.Root)
	c.updateRecord(req)
	return c, nil
}
