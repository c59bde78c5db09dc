package backup

import (
	"context"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"orch/engine/api"
)

// Docker gives a container a volume of its own for each VOLUME of its image at which nothing is mounted, even inside a
// mount. What the task writes there isn't in the mounted volume, and is deleted with the task, unless the engine has
// added a volume for it.

// checkImageVolumes fails if a running task has files in a VOLUME that hides a part of a volume. An unused one does
// no harm, as that of PostgreSQL 17 with another PGDATA.
//
// unmounted has the paths of the image's VOLUMEs at which the task mounts nothing. They are read through the root
// folder of the task's process pid.
func checkImageVolumes(run *api.BackupRun, spec *api.TaskSpec, volume string, unmounted []string, pid int) error {
	paths := slices.Clone(unmounted)
	for _, m := range spec.Mounts {
		if m.FromImage {
			paths = append(paths, m.Target)
		}
	}
	for i, path := range paths {
		if !isInVolume(spec, volume, path) || isBlank(fmt.Sprintf("/proc/%d/root%s/", pid, path)) {
			continue
		}
		save, back := "save the data with `orch cp` or the database's own tools", "put the data back"
		if run.Backup.GetSpec().GetConsistency() == api.ConsistencyDump {
			save, back = "run `orch backup run "+run.Subject+"`", "restore with `--backup ID`"
		}
		fate := "is deleted with each task"
		if i >= len(unmounted) { // The engine has added a volume for this path.
			fate = "isn't in that volume"
		}
		return fmt.Errorf("the image's VOLUME %s hides volume %q, so the data there %s: %s, "+
			"then mount the volume at exactly that path (for PostgreSQL, set PGDATA to a new folder in it), and %s; "+
			"or mount tmpfs() there if that data may be lost", path, volume, fate, save, back)
	}
	return nil
}

// checkNotHidden is checkImageVolumes for the tasks on this node that use the volume of a run.
func (n *Node) checkNotHidden(run *api.BackupRun, service string) error {
	for _, t := range n.tasksOf(run.VolumeKey, service) {
		if row := n.row(run.VolumeKey); t.PID != 0 && row != nil {
			if err := checkImageVolumes(run, t.Task.Spec, row.Name(), t.Unmounted, t.PID); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkHasFiles refuses a backup of files if all of them are hidden. If only some are, the others are worth saving.
func (n *Node) checkHasFiles(ctx context.Context, run *api.BackupRun) error {
	_, folder, err := n.source(ctx, run)
	if err != nil || run.Spec.GetConsistency() == api.ConsistencyDump {
		return err
	}
	if err := n.checkNotHidden(run, run.Spec.GetService()); err != nil && isBlank(folder) {
		return err
	}
	return nil
}

// checkLoaded returns an error if a load has left its folder blank, and the task has other places for data. Without
// those, it may well be the dump of an empty folder.
func (l *loader) checkLoaded(unmounted []string) error {
	spec := l.order.Loader.Spec
	isNested := func(m *api.Mount) bool { return !m.ReadOnly && isInVolume(spec, l.data.Volume, m.Target) }
	hasOtherPlaces := len(unmounted) > 0 || slices.ContainsFunc(spec.Mounts, isNested)
	if hasOtherPlaces && isBlank(l.data.Folder) {
		return fmt.Errorf("service %s has loaded the dump, but has written nothing to volume %q: run `orch backup run "+
			"%s`, as a new task may lose the data, then mount the volume where the service keeps it, and restore with "+
			"`--backup ID`", l.order.Loader.Service, l.data.Volume, l.order.Run.Subject)
	}
	return nil
}

// isBlank reports whether a folder is known to have only folders and empty files, as mount points are.
func isBlank(folder string) bool {
	return filepath.WalkDir(folder, func(_ string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		if info, err := e.Info(); err != nil || info.Size() > 0 {
			return fs.ErrExist // Any error ends the walk.
		}
		return nil
	}) == nil
}

// isInVolume reports whether a path is below a place at which a task mounts a volume.
func isInVolume(spec *api.TaskSpec, volume, path string) bool {
	return slices.ContainsFunc(spec.Mounts, func(m *api.Mount) bool {
		return m.Type == api.MountVolume && m.Source == volume &&
			strings.HasPrefix(filepath.Clean(path), filepath.Clean(m.Target)+"/")
	})
}
