package docker

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/image"

	"orch/agent/image/clean"
	"orch/agent/task"
)

// lockImage keeps other loads, pulls and removals of an image out, however they spell its name.
func (r *Runtime) lockImage(ctx context.Context, ref string) (unlock func(), err error) {
	return r.busy.Lock(ctx, "image "+clean.Name(ref))
}

// recordPull is called before a pull. The function that it returns records the result in the ledger.
func (r *Runtime) recordPull(ctx context.Context, ref string) (pulled func()) {
	if r.cfg.Ledger == nil {
		return func() {}
	}
	r.cfg.Ledger.Fetching()
	// The image's id is only known after the pull. So it takes a list of all images to tell whether the node had it
	// before, perhaps under another name.
	before, listError := r.docker().ImageList(ctx, image.ListOptions{All: true})
	isForeign := r.isForeign(ctx, ref)
	return func() {
		info, err := r.docker().ImageInspect(ctx, ref)
		if err != nil || listError != nil {
			r.log.Warn("cannot tell whether a pulled image is new; it won't be removed",
				"image", ref, "error", r.plain(cmp.Or(err, listError)))
			return
		}
		var names []string
		if !isForeign {
			names = append(names, ref)
		}
		// A pull by tag also creates the reference by digest.
		repository := repositoryOf(clean.Name(ref))
		for _, digest := range info.RepoDigests {
			if repositoryOf(clean.Name(digest)) == repository {
				names = append(names, digest)
			}
		}
		isNew := !slices.ContainsFunc(before, func(i image.Summary) bool { return i.ID == info.ID })
		r.cfg.Ledger.Pulled(ref, info.ID, names, isNew)
	}
}

// isForeign reports whether someone else may have created a reference on this node. It stays theirs if orch moves it
// to a newer image, which is then kept.
func (r *Runtime) isForeign(ctx context.Context, ref string) bool {
	info, err := r.docker().ImageInspect(ctx, ref)
	if isNotFound(err) {
		return false
	}
	if err != nil {
		return true // in doubt, the image is kept
	}
	return !r.cfg.Ledger.Owns(info.ID, ref)
}

// repositoryOf returns a result of clean.Name without its tag or digest.
func repositoryOf(name string) string {
	if repository, _, ok := strings.Cut(name, "@"); ok {
		return repository
	}
	return name[:max(strings.LastIndexByte(name, ':'), 0)]
}

// recordTag records a tag that orch has given to the image ref. Otherwise it would count as a user's.
func (r *Runtime) recordTag(ctx context.Context, ref, tag string) {
	if info, err := r.docker().ImageInspect(ctx, ref); err == nil {
		r.cfg.Ledger.Pulled(ref, info.ID, []string{tag}, false)
	}
}

var stoppedStates = []container.ContainerState{container.StateCreated, container.StateExited, container.StateDead}

// Images implements clean.Docker.
func (r *Runtime) Images(ctx context.Context) (all []clean.Image, neighbor string, err error) {
	images, err := r.docker().ImageList(ctx, image.ListOptions{All: true})
	if err != nil {
		return nil, "", fmt.Errorf("cannot list images: %w", r.plain(err))
	}
	containers, err := r.docker().ContainerList(ctx, container.ListOptions{All: true})
	if err != nil {
		return nil, "", fmt.Errorf("cannot list containers: %w", r.plain(err))
	}
	used, stopped := map[string]bool{}, map[string][]clean.Container{}
	for _, c := range containers {
		isStopped := slices.Contains(stoppedStates, c.State)
		id := c.Labels[labelTask]
		isStoppedTask := isStopped && slices.Contains(c.Names, "/"+containerName(r.cfg.Cluster, id))
		if isStoppedTask {
			stopped[c.ImageID] = append(stopped[c.ImageID], clean.Container{ID: c.ID, Task: id})
		} else {
			used[c.ImageID] = true
		}
		if cluster := c.Labels[labelCluster]; cluster != r.cfg.Cluster && c.State == container.StateRunning {
			// Any other cluster will do. With max, a container without the label doesn't erase it.
			neighbor = max(neighbor, cluster)
		}
	}
	for _, i := range images {
		all = append(all, clean.Image{
			ID: i.ID, Names: namesOf(i.RepoTags, i.RepoDigests), Size: uint64(max(i.Size, 0)), HasContainer: used[i.ID],
			Stopped: stopped[i.ID],
		})
	}
	return all, neighbor, nil
}

// namesOf returns an image's references, without the placeholders that Docker before 24 lists if there are none.
func namesOf(tags, digests []string) (names []string) {
	for _, ref := range slices.Concat(tags, digests) {
		if !strings.HasPrefix(ref, "<none>") {
			names = append(names, clean.Name(ref))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// RemoveStopped implements clean.Docker.
func (r *Runtime) RemoveStopped(ctx context.Context, c clean.Container) error {
	unlock, err := r.busy.Lock(ctx, "task "+c.Task) // a later task may get the same id
	if err != nil {
		return err
	}
	defer unlock()
	seen, err := r.Inspect(ctx, c.Task)
	if err != nil {
		return err
	}
	if seen.RuntimeID != c.ID {
		return nil // the container was removed or replaced after it was listed
	}
	if seen.Phase == task.Running {
		return clean.ErrInUse
	}
	return r.Remove(ctx, c.Task)
}

// RemoveImage implements clean.Docker. It never forces a removal, so Docker only deletes the image with its last
// reference, and only if no container uses it.
func (r *Runtime) RemoveImage(ctx context.Context, id string, names []string, isUnused func() bool) error {
	// The locks are taken in a fixed order, so that two removals can't deadlock.
	for _, name := range slices.Sorted(slices.Values(names)) {
		unlock, err := r.lockImage(ctx, name)
		if err != nil {
			return err
		}
		defer unlock()
	}
	if !isUnused() {
		return clean.ErrInUse
	}
	defer func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		maps.DeleteFunc(r.images, func(ref string, _ declared) bool {
			return ref == id || slices.Contains(names, clean.Name(ref))
		})
	}()
	if len(names) == 0 {
		return r.removeReference(ctx, id, id)
	}
	for _, name := range names {
		if err := r.removeReference(ctx, id, name); err != nil {
			return err
		}
	}
	return nil
}

// removeReference removes a name of an image, or the image by its id, unless someone has changed its names meanwhile.
func (r *Runtime) removeReference(ctx context.Context, id, ref string) error {
	info, err := r.docker().ImageInspect(ctx, ref)
	if isNotFound(err) {
		return nil
	}
	if err != nil {
		return r.plain(err)
	}
	if info.ID != id {
		return nil // the name has moved to another image
	}
	if ref == id && len(namesOf(info.RepoTags, info.RepoDigests)) > 0 {
		return clean.ErrInUse // someone has given it a name
	}
	_, err = r.docker().ImageRemove(ctx, ref, image.RemoveOptions{})
	if isNotFound(err) {
		return nil
	}
	return r.plain(err)
}
