package docker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/distribution/reference"

	"orch/engine/api"
)

// Timeouts for resolving a tag; the engine waits a little longer. With the pull policy "always" a timeout fails the
// release, so it is more generous.
const (
	resolveTimeout       = 4 * time.Second
	resolveAlwaysTimeout = 15 * time.Second
)

// Resolve returns the current digest of an image's tag: from its registry, or else from this node. An image that was
// built on this node and never pushed has none, and it takes precedence unless the pull policy is "always". If the
// query says so, it describes the image instead.
func (r *Runtime) Resolve(ctx context.Context, q *api.ImageQuery) *api.ImageDigest {
	timeout := resolveTimeout
	if q.Pull == api.PullAlways {
		timeout = resolveAlwaysTimeout
	}
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("no response within %s", timeout))
	defer cancel()
	image, err := reference.ParseNormalizedNamed(q.Image)
	if err != nil {
		return &api.ImageDigest{Problem: fmt.Sprintf("invalid image name: %v", err)}
	}
	if q.Describe {
		return r.describe(ctx, image, q)
	}
	own, err := r.localImage(ctx, image)
	if err != nil {
		return &api.ImageDigest{Problem: r.plain(err).Error(), Silent: true}
	}
	mayBeBuilt := q.Pull != api.PullAlways && own.origin == originUnknown
	switch {
	case q.Pull != api.PullAlways && own.origin == originBuilt:
		return own.describe(&api.ImageDigest{Local: true})
	case q.Pull == api.PullNever && own.origin == originNone:
		return &api.ImageDigest{Problem: "it doesn't have the image, which is never pulled", Absent: true}
	case q.LocalOnly && !mayBeBuilt, q.Pull == api.PullNever:
		return own.describe(&api.ImageDigest{Digest: own.digest(), Problem: "the registry was not asked"})
	}
	login, err := r.login(ctx, reference.Domain(image), q.Stack, q.Credential)
	if err != nil {
		return own.describe(&api.ImageDigest{Digest: own.digest(), Problem: err.Error()})
	}
	found, err := r.registryDigest(ctx, image, login, q.Unmetered || q.LocalOnly)
	switch {
	case err == nil && slices.Contains(own.digests, found.Digest):
		return own.describe(found)
	case err == nil && mayBeBuilt:
		var published bool
		if published, err = r.isPublished(ctx, image, login, own.digest()); published {
			return found
		} else if err == nil {
			return own.describe(&api.ImageDigest{Local: true})
		}
	case err == nil:
		return found
	case mayBeBuilt && isDenied(err), q.Pull != api.PullAlways && own.origin != originNone && absent(err):
		return own.describe(&api.ImageDigest{Local: true}) // Docker Hub denies access to what doesn't exist
	}
	return own.describe(&api.ImageDigest{Digest: own.digest(), Problem: err.Error(), Absent: absent(err)})
}

// registryDigest returns the digest of an image in its registry. If a HEAD request is inconclusive, Docker is asked
// unless unmetered is set: it may have a route or a certificate that the agent lacks, but it downloads the manifest,
// which counts as a pull.
func (r *Runtime) registryDigest(
	ctx context.Context, image reference.Named, login login, unmetered bool,
) (*api.ImageDigest, error) {
	var err error
	found := &api.ImageDigest{}
	found.Digest, err = r.head(ctx, image, login.auth)
	isFinal := absent(err) || cerrdefs.IsResourceExhausted(err) || ctx.Err() != nil
	if err != nil && !isFinal && !unmetered {
		found.Metered = err.Error()
		var status *statusError
		var second error
		found.Digest, second = r.daemonDigest(ctx, image, login)
		if second == nil || !errors.As(err, &status) || absent(second) || isDenied(second) {
			err = second // otherwise the first error is clearer: Docker reports most as its own failures
		}
	}
	switch {
	case err == nil:
		return found, nil
	case ctx.Err() != nil:
		return nil, fmt.Errorf("%s: %w", reference.Domain(image), context.Cause(ctx))
	case absent(err):
		return nil, fmt.Errorf("the image does not exist: %w", err)
	}
	return nil, login.explain(err, isDenied(err))
}

func (r *Runtime) daemonDigest(ctx context.Context, image reference.Named, login login) (string, error) {
	header, err := login.header()
	if err != nil {
		return "", err
	}
	found, err := r.docker().DistributionInspect(ctx, image.String(), header)
	return found.Descriptor.Digest.String(), r.plain(err)
}

// isPublished reports whether the repository of an image has a digest.
func (r *Runtime) isPublished(ctx context.Context, image reference.Named, login login, digest string) (bool, error) {
	exact, err := reference.ParseNormalizedNamed(image.Name() + "@" + digest)
	if err != nil {
		return false, err
	}
	if _, err = r.registryDigest(ctx, exact, login, false); absent(err) {
		return false, nil
	}
	return err == nil, err
}

// isDenied reports whether a registry has refused access.
func isDenied(err error) bool {
	return cerrdefs.IsUnauthorized(err) || cerrdefs.IsPermissionDenied(err)
}

// pinned reports whether ref includes a digest, so that it always means the same image.
func pinned(ref string) bool { return strings.Contains(ref, "@") }
