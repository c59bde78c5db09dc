package docker

import (
	"context"
	"slices"
	"strings"

	"github.com/distribution/reference"
)

// tag gives an image that is named by tag and digest its tag, which Docker omits after a pull by digest. With it, this
// node can resolve the tag while the registry is down. A task doesn't need the tag, so a failure is only logged.
// pulledWith is the login with which the image was just pulled, or nil if it was here already.
func (r *Runtime) tag(ctx context.Context, ref string, pulledWith *login) {
	name, digest, isPinned := strings.Cut(ref, "@")
	if !isPinned {
		return
	}
	shouldTag, err := r.shouldTag(ctx, name, digest, pulledWith)
	if shouldTag {
		err = r.setTag(ctx, ref, name)
	}
	if err != nil {
		r.log.Warn("cannot tag image", "image", ref, "error", r.plain(err))
	}
}

// setTag points a tag at the image ref. A tag that someone else has created stays theirs, so it is never cleaned up.
func (r *Runtime) setTag(ctx context.Context, ref, tag string) error {
	defer r.forgetImage(tag)
	isForeign := r.isForeign(ctx, tag) // this goes by the image that has the tag, so it must come first
	if err := r.docker().ImageTag(ctx, ref, tag); err != nil {
		return err
	}
	if !isForeign {
		r.recordTag(ctx, ref, tag)
	}
	return nil
}

// shouldTag reports whether name should point to digest on this node. A local build is never replaced. An existing tag
// is moved, or an implied "latest" added, only if the registry agrees: the digest may come from a rollback or from the
// playbook. The registry is only asked right after a pull, so that it never delays a task whose image is here.
func (r *Runtime) shouldTag(ctx context.Context, name, digest string, pulledWith *login) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	tag, err := reference.ParseNormalizedNamed(name)
	if err != nil {
		return false, err
	}
	own, err := r.localImage(ctx, tag)
	if err != nil {
		return false, err
	}
	hasExplicitTag := !reference.IsNameOnly(tag)
	if own.origin == originNone && hasExplicitTag {
		return true, nil // the tag replaces nothing
	}
	if pulledWith == nil {
		return false, nil // all other cases need the registry
	}
	isTaggedAlready := slices.Contains(own.digests, digest)
	if isTaggedAlready || own.origin == originBuilt {
		return false, nil
	}
	if own.origin == originUnknown {
		isOlderPull, err := r.isPublished(ctx, tag, *pulledWith, own.digest())
		if !isOlderPull {
			return false, err // it may be a local build
		}
	}
	current, err := r.registryDigest(ctx, tag, *pulledWith, unmetered)
	return current.GetDigest() == digest, err
}
