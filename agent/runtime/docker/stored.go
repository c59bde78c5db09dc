package docker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/agent/image"
	"orch/agent/task"
	"orch/engine/api"
)

// storedImage returns the image of the cluster that a task runs on this node, or nil if its image is from a registry.
func (r *Runtime) storedImage(ctx context.Context, t *task.Task) (*api.ImageRef, error) {
	if len(t.Spec.Images) == 0 {
		if t.Spec.Build != nil {
			return nil, fmt.Errorf("image %q has not been built", t.Spec.Image)
		}
		return nil, nil
	}
	daemon, err := r.recentTraits(ctx)
	if err != nil {
		return nil, task.OfHost(r.plain(err))
	}
	var others []string
	for _, built := range t.Spec.Images {
		if built.Platform == daemon.platform {
			return &api.ImageRef{Stack: t.Stack, Id: built.Id}, nil
		}
		others = append(others, built.Platform)
	}
	return nil, task.OfHost(fmt.Errorf("image %q was built for %s, and this node runs %s",
		t.Spec.Image, strings.Join(others, " and "), daemon.platform))
}

// withImageName returns t, or a copy of it whose Spec.Image is the name that its image has in Docker.
func (r *Runtime) withImageName(ctx context.Context, t *task.Task) (*task.Task, error) {
	ref, err := r.storedImage(ctx, t)
	if ref == nil {
		return t, err
	}
	named := *t
	named.Spec = proto.CloneOf(t.Spec)
	named.Spec.Image = image.Tag(ref.Id)
	return &named, nil
}

// provideImage loads or pulls the image of a task, as far as that is needed.
func (r *Runtime) provideImage(ctx context.Context, t *task.Task, progress func(string)) error {
	ref, err := r.storedImage(ctx, t)
	if err != nil {
		return err
	}
	if ref == nil {
		return r.provideRegistryImage(ctx, t, progress)
	}
	stopWatching := r.loader.Watch(ref.Id, t.Spec.Image, progress)
	defer stopWatching()
	if err := r.LoadImage(ctx, ref); err != nil {
		return fmt.Errorf("cannot load image %q: %w", t.Spec.Image, err)
	}
	return nil
}

// provideRegistryImage is provideImage for an image that the cluster doesn't store.
func (r *Runtime) provideRegistryImage(ctx context.Context, t *task.Task, progress func(string)) error {
	// The check comes first, because ensureImage may tag the image that it finds.
	err := r.checkImage(ctx, t)
	if err != nil && !isNotFound(err) {
		return err
	}
	// An operator who is limited to stacks must not pull or tag one of orch's names, even if the task may run it.
	if isRestricted(t) && isBuiltName(t.Spec.Image) {
		return err
	}
	return r.withRoom(ctx, func() error { return r.ensureImage(ctx, t.Stack, t.Spec.Image, t.Spec.Pull, progress) })
}

// restoreImage provides the image of a prepared task again if it has been removed since.
func (r *Runtime) restoreImage(ctx context.Context, t *task.Task) error {
	// It may have been a network that was missing. With the pull policy "always", provideImage would pull the image
	// even though it is still here. For a stored image, it checks that itself.
	if len(t.Spec.Images) == 0 {
		r.forgetImage(t.Spec.Image)
		if _, found, err := r.image(ctx, t.Spec.Image); found || err != nil {
			return err
		}
	}
	return r.provideImage(ctx, t, func(string) {})
}

// LoadImage loads an image that the cluster stores, unless this node has it. Only then does it need an engine.
func (r *Runtime) LoadImage(ctx context.Context, ref *api.ImageRef) error {
	return r.withRoom(ctx, func() error { return r.loadImage(ctx, ref) })
}

func (r *Runtime) loadImage(ctx context.Context, ref *api.ImageRef) error {
	unlock, err := r.lockImage(ctx, image.Tag(ref.Id))
	if err != nil {
		return err
	}
	defer unlock()
	r.cfg.Ledger.Use(image.Tag(ref.Id))
	if found, err := r.HasImage(ctx, ref.Id); found || err != nil {
		return err
	}
	if r.cfg.Engines == nil {
		return task.OfHost(errors.New("this node knows no engine"))
	}
	daemon, err := r.recentTraits(ctx)
	if err != nil {
		return task.OfHost(r.plain(err))
	}
	r.cfg.Ledger.Fetching()
	if err := r.loader.Load(ctx, ref, daemon.platform); err != nil {
		return err
	}
	r.cfg.Ledger.Loaded(ref.Id)
	if found, err := r.HasImage(ctx, ref.Id); found || err != nil {
		return err
	}
	return task.OfHost(errors.New("it was removed from Docker right after it was loaded"))
}

// HasImage reports whether Docker has the stored image with an id. It always asks, as anyone may prune images.
func (r *Runtime) HasImage(ctx context.Context, id string) (bool, error) {
	info, err := r.docker().ImageInspect(ctx, image.Tag(id))
	if isNotFound(err) {
		return false, nil
	}
	if err != nil {
		return false, task.OfHost(r.plain(err))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.images[image.Tag(id)] = declaredBy(info)
	return true, nil
}

// SaveImage returns the archive that `docker save` writes for the stored image with an id.
func (r *Runtime) SaveImage(ctx context.Context, id string) (io.ReadCloser, error) {
	archive, err := r.docker().ImageSave(ctx, []string{image.Tag(id)})
	return archive, r.plain(err)
}

// isStored reports whether one of an image's tags is that of a stored image.
func isStored(tags []string) bool {
	return slices.ContainsFunc(tags, func(tag string) bool { return strings.HasPrefix(tag, image.Repository+":") })
}
