package docker

import (
	"context"
	"errors"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"orch/agent/runtime/projectfolder"
	"orch/agent/runtime/taskfiles"
	"orch/agent/task"
	"orch/engine/api"
)

var errNeedsRoot = errors.New("orch can't open Docker's volumes on its node, which needs root")

// projectFolder returns the volume with a name in Docker as the folder of a Compose project. root may be nil.
func (r *Runtime) projectFolder(volume string, root *os.Root) projectfolder.Folder {
	return projectfolder.Folder{
		Root:       root,
		StateDir:   filepath.Join(r.cfg.DataDir, "project-folders", volume),
		LegacyBase: r.legacyBase(volume),
	}
}

// deliverProject is SyncFiles for a mount whose volume follows a project. volume is its name in Docker.
func (r *Runtime) deliverProject(
	ctx context.Context, t *task.Task, m *api.Mount, volume string, isRunning bool,
) ([]*api.StaleFiles, error) {
	root, err := r.openVolume(ctx, volume)
	if err != nil {
		return nil, err
	}
	if root != nil {
		defer root.Close()
	}
	declared := withLegacyDelivery(t.ProjectVolume(m), m)
	request := projectfolder.Request{Volume: declared, IsRunning: isRunning, MountPoints: mountPointsIn(t, m)}
	held, err := r.projectFolder(volume, root).Deliver(request, time.Now())
	// If the volume can't be opened, every change is held back as if a task had written there, so the reasons would
	// mislead. As long as the project hasn't changed, there is nothing to report.
	if root == nil && len(held) > 0 {
		return nil, errNeedsRoot
	}
	return describeHeld(held), err
}

// PreviewProject returns what the start of a task would do to a volume that follows a project. volume is its name in
// Docker, and declared is as in the task's assignment.
func (r *Runtime) PreviewProject(
	ctx context.Context, volume string, declared *api.VolumeSpec,
) (*api.FolderPreview, error) {
	root, err := r.openVolume(ctx, volume)
	if err != nil {
		return nil, r.plain(err)
	}
	if root == nil {
		return nil, errNeedsRoot
	}
	defer root.Close()
	folder := r.projectFolder(volume, root)
	plan, err := folder.Preview(projectfolder.Request{Volume: declared})
	if err != nil {
		return nil, err
	}
	preview := &api.FolderPreview{
		Held: describeHeld(plan.Held), Delivered: slices.Concat(plan.Write, plan.Folders), Deleted: plan.Delete,
		Written: asUTF8(plan.Written), Causes: asUTF8(plan.Causes),
	}
	if plan.UsesTrash {
		preview.Trash = folder.TrashDir()
	}
	return preview, nil
}

// asUTF8 replaces the bytes in the names of tasks' files that a message can't carry.
func asUTF8(names []string) (valid []string) {
	for _, name := range names {
		valid = append(valid, strings.ToValidUTF8(name, "?"))
	}
	return valid
}

// mountPointsIn returns the paths inside a mount at which a task has other mounts or files.
func mountPointsIn(t *task.Task, outer *api.Mount) (points []string) {
	var targets []string
	for _, m := range t.Spec.Mounts {
		targets = append(targets, m.Target)
	}
	for _, f := range t.Files {
		targets = append(targets, taskfiles.Path(f))
	}
	for _, target := range targets {
		if inner, isInside := strings.CutPrefix(path.Clean(target), path.Clean(outer.Target)+"/"); isInside {
			points = append(points, inner)
		}
	}
	return points
}

// describeHeld returns one entry for each reason.
func describeHeld(held projectfolder.Held) (all []*api.StaleFiles) {
	byReason := map[api.HoldReason][]string{}
	for _, name := range slices.Sorted(maps.Keys(held)) {
		byReason[held[name]] = append(byReason[held[name]], name)
	}
	for _, reason := range slices.Sorted(maps.Keys(byReason)) {
		files := describeStale(byReason[reason])
		files.Hold = reason
		all = append(all, files)
	}
	return all
}
