package docker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"runtime"
	"slices"

	"github.com/distribution/reference"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"orch/engine/api"
	"orch/internal/sizelimit"
)

// documentSize is what registries accept for a manifest, and far more than an image's configuration needs.
const documentSize = 4 << 20

// describe returns the VOLUMEs of an image: from this node, or else from its registry if it is named by a digest.
func (r *Runtime) describe(ctx context.Context, image reference.Named, q *api.ImageQuery) *api.ImageDigest {
	if volumes, ok := r.described.Load(q.Image); ok {
		return &api.ImageDigest{Volumes: volumes.([]string), Described: true}
	}
	exact, isPinned := image.(reference.Digested)
	switch info, err := r.docker().ImageInspect(ctx, q.Image); {
	case err == nil:
		return &api.ImageDigest{Volumes: declaredBy(info).volumes, Described: true}
	case !isNotFound(err):
		return &api.ImageDigest{Problem: r.plain(err).Error()}
	case q.LocalOnly || !isPinned:
		return &api.ImageDigest{Problem: "it doesn't have the image"}
	}
	login, err := r.login(ctx, reference.Domain(image), q.Stack, q.Credential)
	if err != nil {
		return &api.ImageDigest{Problem: err.Error()}
	}
	var config ocispec.Image
	rs, err := r.registries(ctx, reference.Domain(image))
	if err == nil {
		endpoints := rs.endpoints(ctx, reference.Domain(image))
		err = rs.try(ctx, endpoints, reference.Path(image), login.auth, func(repo repository) error {
			return repo.readConfig(ctx, exact.Digest(), &config)
		})
	}
	if err != nil {
		return &api.ImageDigest{Problem: login.explain(err).Error()}
	}
	volumes := slices.Sorted(maps.Keys(config.Config.Volumes))
	// Reading a manifest counts as a pull, and the release that follows a plan sends the same query.
	r.described.Store(q.Image, volumes)
	return &api.ImageDigest{Volumes: volumes, Described: true}
}

// readConfig reads the configuration of the image with a digest. Of several platforms, it prefers this node's.
func (repo repository) readConfig(ctx context.Context, id digest.Digest, config *ocispec.Image) error {
	var manifest struct {
		Manifests []ocispec.Descriptor // of an index
		Config    ocispec.Descriptor
	}
	if err := repo.read(ctx, "manifests", id, &manifest); err != nil {
		return err
	}
	if len(manifest.Manifests) > 0 {
		chosen, found := choosePlatform(manifest.Manifests)
		if !found {
			return errors.New("the image isn't available for Linux")
		}
		if err := repo.read(ctx, "manifests", chosen, &manifest); err != nil {
			return err
		}
	}
	return repo.read(ctx, "blobs", manifest.Config.Digest, config)
}

// choosePlatform returns the manifest of an index for this node's architecture, or else the first one for Linux.
func choosePlatform(index []ocispec.Descriptor) (manifest digest.Digest, found bool) {
	var others []digest.Digest
	for _, m := range index {
		if m.Platform != nil && m.Platform.OS != "linux" {
			continue // it is for Windows, or an attestation
		}
		if m.Platform != nil && m.Platform.Architecture == runtime.GOARCH {
			return m.Digest, true
		}
		others = append(others, m.Digest)
	}
	if len(others) == 0 {
		return "", false
	}
	return others[0], true
}

// read decodes one of a repository's manifests or blobs.
func (repo repository) read(ctx context.Context, kind string, id digest.Digest, into any) error {
	if err := id.Validate(); err != nil {
		return fmt.Errorf("%s has a manifest of an unknown format: %w", repo.url.Host, err)
	}
	response, err := repo.request(ctx, http.MethodGet, kind, id.String())
	if err != nil {
		return err
	}
	defer response.Body.Close()
	data, err := sizelimit.Limit{Max: documentSize}.Read(id.String(), response.Body)
	if err != nil {
		return err
	}
	if id.Algorithm().FromBytes(data) != id {
		return fmt.Errorf("%s sends other content for %s", repo.url.Host, id)
	}
	return json.Unmarshal(data, into)
}
