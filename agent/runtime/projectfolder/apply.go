package projectfolder

import (
	"fmt"
	"slices"
	"time"

	"orch/agent/runtime/taskfiles"
	"orch/engine/api"
)

// apply carries a plan out, and saves the record.
func (f Folder) apply(c *comparison, plan Plan, now time.Time) error {
	rec := c.record
	changes := slices.Concat(plan.Delete, plan.Write) // deletions come first, as a file may replace a folder
	for _, name := range changes {
		rec.Pending[name] = c.wanted[name].File
		if c.actual[name].Digest == blocked {
			rec.rememberOriginal(name, file{})
		} else {
			rec.rememberOriginal(name, c.actual[name])
		}
	}
	// Pending must be on the disk before the volume changes. Otherwise, a crash would leave files that differ from
	// Base, and their directories would count as data.
	if len(changes) > 0 {
		if err := f.saveRecord(rec); err != nil {
			return err
		}
	}

	files := c.wantedTaskFiles()
	for _, name := range changes {
		// The plan only changes paths that match Base. A blocked one does too, once the deletions have made room.
		has := readFile(f.Root, name)
		if has.Digest != rec.Base[name].Digest {
			continue // a task has changed it since the decision
		}
		if has.Digest != missing {
			if err := f.putInTrash(name, has, now); err != nil {
				return fmt.Errorf("cannot put %q into the trash: %w", name, err)
			}
		}
		if err := taskfiles.Deliver(f.Root, files, name); err != nil {
			return fmt.Errorf("cannot update %q: %w", name, err)
		}
		rec.noteDelivered(name, c.wanted[name].File)
	}
	for _, name := range plan.Folders {
		if readFile(f.Root, name).Digest != missing {
			continue // it has arrived with a file inside
		}
		if err := taskfiles.Deliver(f.Root, files, name); err != nil {
			return fmt.Errorf("cannot create %q: %w", name, err)
		}
	}
	clear(rec.Pending)
	return f.saveRecord(rec)
}

// wantedTaskFiles returns the wanted files and folders in the form that package taskfiles writes.
func (c *comparison) wantedTaskFiles() []*api.TaskFile {
	refs := slices.Clone(c.wantedFolders)
	for name, want := range c.wanted {
		refs = append(refs, &api.FileRef{Path: name, Mode: want.Mode, Content: want.Content, IsLink: want.IsLink})
	}
	return taskfiles.VolumeFiles(&api.VolumeSpec{Files: refs})
}
