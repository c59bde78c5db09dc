package docker

import (
	"context"
	"errors"
	"fmt"

	"orch/engine/api"
)

// ensureImage pulls the image unless this node has it. With the pull policy "always"
// it pulls in any case, unless ref has a digest.
func (r *Runtime) ensureImage(ctx context.Context, stack, ref, pull string, progress func(string)) error {
	if ref == "" {
		return errors.New("a task on runtime docker needs an image")
	}
	unlock, err := r.lockImage(ctx, ref)
	if err != nil {
		return err
	}
	defer unlock()
	r.cfg.Ledger.Use(ref)
	if pull == api.PullAlways && !hasDigest(ref) {
		return r.pullAndRecord(ctx, stack, ref, progress)
	}
	_, wasSeen := r.cachedImage(ref)
	_, found, err := r.image(ctx, ref)
	if err != nil {
		return err
	}
	if found {
		if !wasSeen { // it may have been pulled by its digest alone; checking that once is enough
			r.tag(ctx, ref, nil)
		}
		return nil
	}
	if pull == api.PullNever {
		return fmt.Errorf("image %q is not on this node, and its pull policy is never", ref)
	}
	return r.pullAndRecord(ctx, stack, ref, progress)
}

// pullAndRecord pulls and tags an image, and updates the ledger and the cache. The caller holds the image's lock.
func (r *Runtime) pullAndRecord(ctx context.Context, stack, ref string, progress func(string)) error {
	r.forgetImage(ref)
	pulled := r.recordPull(ctx, ref)
	login, err := r.pull(ctx, stack, ref, progress)
	if err != nil {
		return fmt.Errorf("cannot pull image %q: %w", ref, r.plain(err))
	}
	pulled()
	r.tag(ctx, ref, &login)
	_, _, err = r.image(ctx, ref) // Runtime.user only looks in the cache
	return err
}

// image returns what an image declares, by its name or id, and whether this node has it.
func (r *Runtime) image(ctx context.Context, ref string) (declared, bool, error) {
	if image, seen := r.cachedImage(ref); seen {
		return image, true, nil
	}
	info, err := r.docker().ImageInspect(ctx, ref)
	if isNotFound(err) {
		return declared{}, false, nil
	}
	if err != nil {
		return declared{}, false, r.plain(err)
	}
	image := declaredBy(info)
	r.mu.Lock()
	r.images[ref] = image
	r.mu.Unlock()
	return image, true, nil
}

// cachedImage returns what an image declares, if it was inspected before.
func (r *Runtime) cachedImage(ref string) (image declared, seen bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	image, seen = r.images[ref]
	return image, seen
}

func (r *Runtime) forgetImage(ref string) {
	r.mu.Lock()
	delete(r.images, ref)
	r.mu.Unlock()
}
