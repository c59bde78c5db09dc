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
	timeout = max(timeout, r.minResolveTimeout)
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
	if q.Pull != api.PullAlways && own.origin == originBuilt {
		return own.asLocalBuild()
	}
	if q.Pull == api.PullNever && own.origin == originNone {
		return &api.ImageDigest{Problem: "it doesn't have the image, which is never pulled", Absent: true}
	}
	if !needsRegistry(q, own) {
		return own.asFallback("the registry was not asked")
	}
	return r.resolveInRegistry(ctx, image, q, own)
}

// needsRegistry reports whether a query can't be answered from this node's own image alone.
func needsRegistry(q *api.ImageQuery, own localImage) bool {
	if q.Pull == api.PullNever {
		return false
	}
	return !q.LocalOnly || mayBeLocalBuild(q, own)
}

// mayBeLocalBuild reports whether only the registry can tell if this node's image is a build that takes precedence.
func mayBeLocalBuild(q *api.ImageQuery, own localImage) bool {
	return q.Pull != api.PullAlways && own.origin == originUnknown
}

// resolveInRegistry looks a tag up in its registry, and chooses between the result and this node's own image.
func (r *Runtime) resolveInRegistry(
	ctx context.Context, image reference.Named, q *api.ImageQuery, own localImage,
) *api.ImageDigest {
	login, err := r.login(ctx, reference.Domain(image), q.Stack, q.Credential)
	if err != nil {
		return own.asFallback(err.Error())
	}
	cost := mayBeMetered
	if q.Unmetered || q.LocalOnly {
		cost = unmetered
	}
	found, err := r.registryDigest(ctx, image, login, cost)
	if err != nil {
		if isOnlyLocal(q, own, err) {
			return own.asLocalBuild()
		}
		return own.afterFailedLookup(err)
	}
	if slices.Contains(own.digests, found.Digest) {
		return own.describe(found)
	}
	if !mayBeLocalBuild(q, own) {
		return found
	}
	// This node has another image under the tag. It is an older pull if the registry knows its digest.
	isOlderPull, err := r.isPublished(ctx, image, login, own.digest())
	if err != nil {
		return own.afterFailedLookup(err)
	}
	if isOlderPull {
		return found
	}
	return own.asLocalBuild()
}

// isOnlyLocal reports whether the error of a lookup means that this node has an image which its registry lacks.
func isOnlyLocal(q *api.ImageQuery, own localImage, err error) bool {
	if q.Pull == api.PullAlways || own.origin == originNone {
		return false
	}
	if isNotFound(err) {
		return true
	}
	return own.origin == originUnknown && isDenied(err) // Docker Hub denies access to what doesn't exist
}

// lookupCost says whether a lookup may use up one of the pulls that a registry allows.
type lookupCost int

const (
	unmetered lookupCost = iota
	mayBeMetered
)

// registryDigest returns the digest of an image in its registry. If a HEAD request is inconclusive, Docker is queried
// as well, if cost allows that: it may have a route or a certificate that the agent lacks, but it downloads the
// manifest, which counts as a pull.
func (r *Runtime) registryDigest(
	ctx context.Context, image reference.Named, login login, cost lookupCost,
) (*api.ImageDigest, error) {
	digest, err := r.head(ctx, image, login.auth)
	found := &api.ImageDigest{Digest: digest}
	isRateLimited := cerrdefs.IsResourceExhausted(err)
	wouldDockerFail := isNotFound(err) || isRateLimited || ctx.Err() != nil
	if err != nil && !wouldDockerFail && cost == mayBeMetered {
		var daemonErr error
		found.Digest, daemonErr = r.daemonDigest(ctx, image, login)
		if daemonErr == nil {
			return found, nil
		}
		err = clearerError(err, daemonErr)
	}
	switch {
	case err == nil:
		return found, nil
	case errors.Is(err, errSettingsTimeout): // the registry hasn't been asked, so it isn't to blame
		return nil, err
	case ctx.Err() != nil:
		return nil, fmt.Errorf("%s: %w", reference.Domain(image), context.Cause(ctx))
	case isNotFound(err):
		return nil, fmt.Errorf("the image does not exist: %w", err)
	}
	return nil, login.explain(err)
}

// clearerError chooses between the errors of the agent's and the daemon's lookup. Docker reports most responses of a
// registry as its own failures, so the status that the agent has seen usually says more.
func clearerError(headErr, daemonErr error) error {
	if isNotFound(daemonErr) || isDenied(daemonErr) {
		return daemonErr
	}
	if isRegistryResponse(headErr) {
		return headErr
	}
	return daemonErr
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
	_, err = r.registryDigest(ctx, exact, login, mayBeMetered)
	if isNotFound(err) {
		return false, nil
	}
	return err == nil, err
}

// isDenied reports whether an error has the class of a refusal. Not all refusals do: see isRefusal.
func isDenied(err error) bool {
	return cerrdefs.IsUnauthorized(err) || cerrdefs.IsPermissionDenied(err)
}

// hasDigest reports whether ref includes a digest, so that it always means the same image.
func hasDigest(ref string) bool { return strings.Contains(ref, "@") }
