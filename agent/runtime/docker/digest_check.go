package docker

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/distribution/reference"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

const (
	// checkTagTimeout is generous, as no operator waits for a check. The engine waits a little longer.
	checkTagTimeout = 30 * time.Second
	// defaultRetryAfter is how long a registry is left alone after a 429 that doesn't say so itself.
	defaultRetryAfter = time.Hour
	maxRetryAfter     = 24 * time.Hour
	// An index comes from outside, and its platforms enter the cluster's log. Real ones stay far below these limits.
	maxPlatforms          = 32
	maxArchitectureLength = 16
)

// CheckTag answers a query of the leader's periodic checks. Unlike Resolve, it never lets Docker ask the registry,
// which would cost a pull, and it never takes this node's own image for the registry's.
func (r *Runtime) CheckTag(ctx context.Context, q *api.TagQuery) *api.TagAnswer {
	ctx, cancel := context.WithTimeoutCause(ctx, checkTagTimeout, fmt.Errorf("no response within %s", checkTagTimeout))
	defer cancel()
	image, err := reference.ParseNormalizedNamed(q.Image)
	if err != nil {
		return &api.TagAnswer{Problem: fmt.Sprintf("invalid image name: %v", err)}
	}
	if q.Kind == api.TagCreated {
		return r.imageDate(ctx, q.Image)
	}
	login, err := r.login(ctx, reference.Domain(image), q.Stack, q.Credential)
	if err != nil {
		return &api.TagAnswer{Problem: err.Error()}
	}
	a := &api.TagAnswer{}
	switch q.Kind {
	case api.TagHead:
		a.Digest, err = r.head(ctx, image, login.auth)
	case api.TagPlatforms:
		a.Platforms, err = r.platforms(ctx, image, login)
	default:
		err = fmt.Errorf("the agent doesn't know the query %q", q.Kind)
	}
	if err == nil {
		return a
	}
	if ctx.Err() != nil {
		return &api.TagAnswer{Problem: fmt.Sprintf("%s: %v", reference.Domain(image), context.Cause(ctx))}
	}
	a = &api.TagAnswer{Problem: login.explain(err).Error()}
	if status, isResponse := errors.AsType[*statusError](err); isResponse {
		a.Absent = status.code == http.StatusNotFound
		if status.code == http.StatusTooManyRequests {
			a.RetryAfter = durationpb.New(parseRetryAfter(status.retryAfter, time.Now()))
		}
	}
	return a
}

// parseRetryAfter returns how long to leave a registry alone after a 429 with this Retry-After header.
func parseRetryAfter(header string, now time.Time) time.Duration {
	wait, isValid := requestedWait(header, now)
	if !isValid {
		return defaultRetryAfter
	}
	return min(max(wait, time.Second), maxRetryAfter)
}

// imageDate returns when this node's copy of an image says that it was made.
func (r *Runtime) imageDate(ctx context.Context, image string) *api.TagAnswer {
	info, err := r.docker().ImageInspect(ctx, image)
	if isNotFound(err) {
		return &api.TagAnswer{Absent: true}
	}
	if err != nil {
		return &api.TagAnswer{Problem: r.plain(err).Error()}
	}
	created, err := time.Parse(time.RFC3339Nano, info.Created)
	if err != nil || created.IsZero() {
		return &api.TagAnswer{} // the date is optional
	}
	return &api.TagAnswer{CreatedAt: timestamppb.New(created)}
}

// platforms returns the digests of an image's manifests, by platform. It costs one pull.
func (r *Runtime) platforms(ctx context.Context, image reference.Named, login login) (map[string]string, error) {
	exact, hasDigest := image.(reference.Digested)
	if !hasDigest {
		return nil, fmt.Errorf("the image %q has no digest", image)
	}
	rs, err := r.registries(ctx, reference.Domain(image))
	if err != nil {
		return nil, err
	}
	var manifests []ocispec.Descriptor
	endpoints := rs.endpoints(ctx, reference.Domain(image))
	err = rs.try(ctx, endpoints, reference.Path(image), login.auth, func(repo repository) (err error) {
		manifests, err = repo.readIndex(ctx, exact.Digest())
		return err
	})
	return byPlatform(manifests), err
}

// readIndex returns the entries of the index with a digest. A plain manifest counts as an index of itself.
func (repo repository) readIndex(ctx context.Context, id digest.Digest) ([]ocispec.Descriptor, error) {
	var manifest struct {
		Manifests []ocispec.Descriptor // of an index
		Config    ocispec.Descriptor
	}
	if err := repo.read(ctx, "manifests", id, &manifest); err != nil {
		return nil, err
	}
	if manifest.Config.Digest == "" {
		return manifest.Manifests, nil
	}
	var platform ocispec.Platform // a configuration has the same fields
	if err := repo.read(ctx, "blobs", manifest.Config.Digest, &platform); err != nil {
		return nil, err
	}
	return []ocispec.Descriptor{{Digest: id, Platform: &platform}}, nil
}

// byPlatform returns the digests of the manifests for Linux, by platform as nodes report it: without a variant. Which
// variant a node pulls depends on its processor, so a platform with several gets a digest that changes with any of
// them.
func byPlatform(manifests []ocispec.Descriptor) map[string]string {
	variants := map[string][]string{}
	for _, m := range manifests {
		if m.Platform == nil || m.Platform.OS != "linux" {
			continue // it is for Windows, or an attestation
		}
		arch := m.Platform.Architecture
		if arch == "" || len(arch) > maxArchitectureLength || m.Digest.Validate() != nil {
			continue
		}
		platform := platformOf(m.Platform.OS, goArchitecture(arch))
		if len(variants) < maxPlatforms || variants[platform] != nil {
			variants[platform] = append(variants[platform], m.Digest.String())
		}
	}
	all := map[string]string{}
	for platform, digests := range variants {
		all[platform] = digests[0]
		if len(digests) > 1 {
			slices.Sort(digests)
			all[platform] = digest.FromString(strings.Join(digests, " ")).String()
		}
	}
	return all
}

// goArchitecture translates the names of uname(1), which Docker also accepts in an index.
func goArchitecture(name string) string {
	switch name {
	case "x86_64":
		return "amd64"
	case "aarch64":
		return "arm64"
	}
	return name
}
