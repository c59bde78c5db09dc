package process

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"orch/agent/runtime/taskfiles"
	"orch/agent/task"
	"orch/engine/api"
	"orch/engine/api/volumeorders"
)

// volumeFolder returns the folder of a volume's generation: volumes/STACK/NAME for the first one, and
// generations/N/STACK/NAME for later ones.
func (r *Runtime) volumeFolder(id string, generation uint64) string {
	if generation == 0 {
		return filepath.Join(r.cfg.Dir, "volumes", id)
	}
	return filepath.Join(r.cfg.Dir, "generations", strconv.FormatUint(generation, 10), id)
}

// Volumes returns the volumes that were created for stacks.
func (r *Runtime) Volumes(context.Context) (all []task.Volume, failed error) {
	names := func(folder string) (names []string) {
		entries, err := os.ReadDir(folder)
		if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, unix.ENOTDIR) {
			failed = fmt.Errorf("cannot list volumes: %w", err)
		}
		for _, e := range entries {
			// Hidden entries are the files of deleteMark and the unfinished folders of createFilled.
			if !strings.HasPrefix(e.Name(), ".") {
				names = append(names, e.Name())
			}
		}
		return names
	}
	generations := []uint64{0}
	for _, name := range names(filepath.Join(r.cfg.Dir, "generations")) {
		if n, err := strconv.ParseUint(name, 10, 64); err == nil && n > 0 {
			generations = append(generations, n)
		}
	}
	for _, n := range generations {
		for _, stack := range names(r.volumeFolder("", n)) {
			for _, name := range names(r.volumeFolder(stack, n)) {
				v := task.Volume{ID: api.VolumeID(stack, name), Generation: n, OnRemove: api.OnRemoveKeep}
				v.Place = r.volumeFolder(v.ID, n)
				if _, err := os.Stat(deleteMark(v.Place)); err == nil {
					v.OnRemove = api.OnRemoveDelete
				}
				v.Folder = v.Place
				all = append(all, v)
			}
		}
	}
	if failed != nil {
		return nil, failed
	}
	return all, nil
}

// SharesFiles returns true: processes run on this host.
func (r *Runtime) SharesFiles(context.Context) (bool, error) { return true, nil }

// CreateVolume creates a generation of a managed volume, unless it exists.
func (r *Runtime) CreateVolume(_ context.Context, v task.Volume) error {
	if v.ID == "" {
		return errors.New("external volumes need runtime docker")
	}
	return r.createVolume(r.volumeFolder(v.ID, v.Generation), v.OnRemove)
}

func (r *Runtime) createVolume(path, onRemove string) error {
	r.parents.Lock()
	defer r.parents.Unlock()
	if err := os.MkdirAll(path, 0o755); err != nil || onRemove != api.OnRemoveDelete {
		return err
	}
	return os.WriteFile(deleteMark(path), nil, 0o600)
}

// ensureVolume returns the folder of a task's volume, after creating it if it's missing and the task's claim allows
// that. It belongs to the declared owner, or else to the user of the first task that mounts it.
func (r *Runtime) ensureVolume(t *task.Task, v *api.VolumeSpec, l *launch) (string, error) {
	path := r.volumeFolder(t.VolumeID(v.Name), t.Generation(v.Name))
	claim := t.Claims[v.Name]
	if claim.Folder != "" { // a scratch task has a folder of its own
		return claim.Folder, nil
	}
	if claim.Incoming { // an operation, such as a move, is about to fill it
		return path, nil
	}
	_, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		if claim.Exists { // a new, empty volume would hide that the data is lost
			return "", volumeorders.Gone(t.VolumeID(v.Name))
		}
		err = r.createForTask(path, v, l)
	}
	if err == nil {
		err = setOwner(path, v.Owner)
	}
	if err != nil {
		return "", fmt.Errorf("cannot create volume %q: %w", v.Name, err)
	}
	return path, nil
}

// createForTask creates the folder of a task's volume, with the files that it starts with.
func (r *Runtime) createForTask(path string, v *api.VolumeSpec, l *launch) error {
	if len(v.Files) > 0 {
		if err := r.createFilled(path, v, l); err != nil {
			return err
		}
		return r.createVolume(path, v.OnRemove) // the folder exists, so this only records on_remove
	}
	if err := r.createVolume(path, v.OnRemove); err != nil {
		return err
	}
	if v.Owner != "" {
		return nil // ensureVolume sets a declared owner
	}
	return l.chown(path)
}

// createFilled creates the folder of a volume that starts with files. It only gets its name once they are complete.
func (r *Runtime) createFilled(path string, v *api.VolumeSpec, l *launch) (err error) {
	uid, gid := l.UID, l.GID
	if v.Owner != "" {
		if uid, gid, err = api.Owner(v.Owner); err != nil {
			return err
		}
	}
	r.parents.Lock()
	defer r.parents.Unlock()
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) { // another task was faster
		return err
	}
	fresh := filepath.Join(filepath.Dir(path), "."+filepath.Base(path)+".new")
	if err := errors.Join(os.RemoveAll(fresh), os.MkdirAll(fresh, 0o755)); err != nil {
		return err
	}
	if err := taskfiles.WriteVolume(fresh, v, uid, gid); err != nil {
		return errors.Join(err, os.RemoveAll(fresh))
	}
	return os.Rename(fresh, path)
}

// ensureVolumes repeats ensureVolume right before a prepared task starts. Its volumes may have been removed while it
// waited, and prepare does nothing once the launch file exists.
func (r *Runtime) ensureVolumes(t *task.Task) error {
	if len(t.Volumes) == 0 {
		return nil
	}
	var l launch
	if err := load(r.dir(t.ID), launchFile, &l); err != nil {
		return err
	}
	for _, v := range t.Volumes {
		if _, err := r.ensureVolume(t, v, &l); err != nil {
			return err
		}
	}
	return nil
}

// setOwner changes the owner of a volume's folder to the declared one, if any.
func setOwner(path, owner string) error {
	if owner == "" {
		return nil
	}
	uid, gid, err := api.Owner(owner)
	if err != nil {
		return err
	}
	var current unix.Stat_t
	if err := unix.Stat(path, &current); err != nil {
		return err
	}
	if int(current.Uid) == uid && int(current.Gid) == gid {
		return nil
	}
	if err := os.Chown(path, uid, gid); err != nil {
		return fmt.Errorf("only root can give it to %s: %w", owner, err)
	}
	return nil
}

// deleteMark returns the path of the file that marks a volume with on_remove = "delete".
func deleteMark(volume string) string {
	return filepath.Join(filepath.Dir(volume), "."+filepath.Base(volume)+".delete")
}

// RemoveVolume deletes a volume that Volumes returned. It fails if a running task uses the volume.
func (r *Runtime) RemoveVolume(ctx context.Context, v task.Volume) error {
	tasks, err := r.List(ctx)
	for _, o := range tasks {
		var l launch
		if o.Phase == task.Running && load(r.dir(o.TaskID), launchFile, &l) == nil && l.uses(v.Place) {
			err = fmt.Errorf("task %s uses it", o.TaskID)
		}
	}
	if err == nil {
		err = r.removeVolume(v)
	}
	if err != nil {
		return fmt.Errorf("cannot remove volume %q: %w", v.ID, err)
	}
	return nil
}

// uses reports whether a task has the volume with a folder. Without root, only a variable refers to it.
func (l *launch) uses(folder string) bool {
	return slices.ContainsFunc(l.Mounts, func(b bind) bool { return b.Source == folder }) ||
		slices.ContainsFunc(l.Env, func(e string) bool {
			return strings.HasPrefix(e, "ORCH_MOUNT_") && strings.HasSuffix(e, "="+folder)
		})
}

func (r *Runtime) removeVolume(v task.Volume) error {
	err := os.RemoveAll(v.Place)
	if errors.Is(err, fs.ErrPermission) { // without root, the entries of a read-only folder can't be deleted
		_ = filepath.WalkDir(v.Place, func(path string, e fs.DirEntry, err error) error {
			if err == nil && e.IsDir() {
				_ = os.Chmod(path, 0o700)
			}
			return nil
		})
		err = os.RemoveAll(v.Place)
	}
	if err != nil {
		return err
	}
	r.parents.Lock()
	defer r.parents.Unlock()
	if err := os.Remove(deleteMark(v.Place)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	// The folders of the stack and of the generation go with their last volume: Remove fails unless they are empty.
	if os.Remove(filepath.Dir(v.Place)) == nil && v.Generation > 0 {
		_ = os.Remove(r.volumeFolder("", v.Generation))
	}
	return nil
}

// Prune implements worker.Runtime. Processes have no networks.
func (r *Runtime) Prune(ctx context.Context, keep map[string]bool, volumes bool) error {
	if !volumes {
		return nil
	}
	all, err := r.Volumes(ctx)
	for _, v := range all {
		if stack, _, _ := strings.Cut(v.ID, "/"); v.OnRemove == api.OnRemoveDelete && !keep[stack] {
			err = errors.Join(err, r.removeVolume(v))
		}
	}
	return err
}
