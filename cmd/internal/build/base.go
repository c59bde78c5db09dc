package build

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"orch/engine/api"
)

// inspectTimeout is how long Docker may take to describe a base image. An unchanged source doesn't need Docker at all.
const inspectTimeout = 15 * time.Second

// A localImage is an element of the output of `docker image inspect`.
type localImage struct {
	RepoTags, RepoDigests []string
	Architecture          string
	Created               string // may be empty
	Config                struct {
		v1.ImageConfig
		OnBuild     []string `json:",omitempty"`
		Healthcheck struct{ Test []string }
	}
	RootFS   struct{ Layers []string }
	Metadata struct{ LastTagTime time.Time } // Podman has none, and a pull into the legacy store sets none
	Identity struct{ Pull []struct{} }       // only in the containerd store, since Docker 29.2
}

func (l *localImage) createdAt() time.Time {
	at, _ := time.Parse(time.RFC3339Nano, l.Created) // zero if it doesn't say
	return at
}

// localImages caches the responses of Dockers, by their hosts.
type localImages map[string]*dockerImages

type dockerImages struct {
	byName      map[string]*localImage // nil for an image that it lacks
	hasTimedOut bool                   // it isn't asked again, and counts as having no images
}

// inspect returns an image of a Docker, or nil if there is no such image or no Docker.
func (all localImages) inspect(ctx context.Context, d docker, name string) *localImage {
	cache := all[d.host]
	if cache == nil {
		cache = &dockerImages{byName: map[string]*localImage{}}
		all[d.host] = cache
	}
	if cache.hasTimedOut {
		return nil
	}
	if image, ok := cache.byName[name]; ok {
		return image
	}
	limited, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	images, err := d.inspect(limited, name)
	if err == nil && len(images) == 1 {
		cache.byName[name] = images[0]
		return images[0]
	}
	if limited.Err() != nil && ctx.Err() == nil {
		fmt.Fprintf(d.log, "Note: Docker didn't answer within %s, so base images count as unchanged.\n", inspectTimeout)
		cache.hasTimedOut = true
	}
	cache.byName[name] = nil
	return nil
}

// A base is an image that a Dockerfile names, as the Docker that builds has it.
type base struct {
	name string
	*localImage
}

func (j *job) bases(ctx context.Context, platform string) (all []base) {
	for _, name := range j.baseNames {
		if image := j.local.inspect(ctx, j.docker(platform), name); image != nil {
			all = append(all, base{name, image})
		}
	}
	return all
}

// pullArgs returns the arguments that make a refreshed build pull its base images. That would fail for a local one.
func (j *job) pullArgs(ctx context.Context, platform string) []string {
	if !j.pulls {
		return nil
	}
	bases := j.bases(ctx, platform)
	if i := slices.IndexFunc(bases, base.isLocal); i >= 0 {
		fmt.Fprintf(j.Log, "Note: no base image of %s is pulled, because %s isn't from a registry.\n",
			j.name, bases[i].name)
		return nil
	}
	return []string{"--pull"}
}

// prefix returns the start that the sources of all versions of the base share.
func (b base) prefix() string { return "base:" + digest(b.name, b.Architecture) + ":" }

// source records that an image was built on the base. It doesn't use the id, which differs between Docker's stores.
func (b base) source() string {
	config := b.Config
	config.ArgsEscaped = false         //lint:ignore SA1019 only some versions of Docker report it
	content, _ := json.Marshal(config) // it was JSON
	return b.prefix() + digest(string(content), strings.Join(b.RootFS.Layers, " "))
}

// isLocal reports whether the base is known to have been built here. If neither this nor isPulled holds, Docker can't
// tell, as the containerd store gives all images a digest.
func (b base) isLocal() bool {
	for _, name := range b.RepoDigests {
		if !strings.HasPrefix(name, "localhost/") { // Podman gives its own builds that prefix
			return false
		}
	}
	return true
}

// isPulled reports whether the base is known to have come from a registry.
func (b base) isPulled() bool {
	if len(b.Identity.Pull) > 0 {
		return true
	}
	// The legacy store records a time when it builds or tags an image, but not when it pulls one.
	return !b.isLocal() && b.Metadata.LastTagTime.IsZero()
}

// outdates reports whether the base was rebuilt, so that an image has to be built again. A pulled base never does: two
// machines that have pulled on different days would replace each other's image at each deployment.
func (b base) outdates(image *api.Image) bool {
	recorded := sourcesWith(b.prefix(), image) // the versions of this base that the image was built on
	pushed := image.PushedAt.AsTime()
	switch {
	case b.isPulled() || slices.Contains(recorded, b.source()):
		return false
	case isFormer(image) && !b.isLocal(): // see warnOfFormer
		return false
	case len(recorded) == 0: // 0.1.0 built it, or the builder fetched the base itself
		return b.createdAt().After(pushed)
	}
	// The image was built on another version of the base. If Docker can't tell where this one is from, it only counts
	// if it was tagged after the image was pushed.
	return b.isLocal() || b.Metadata.LastTagTime.After(pushed)
}

// dropOutdated removes the images whose base was rebuilt, for the platforms that are needed.
func (j *job) dropOutdated(ctx context.Context, found *api.FoundImages) {
	var dropped *outdatedImage
	found.Images, dropped = j.withoutOutdated(ctx, found.Images, found.Platforms)
	if dropped != nil {
		fmt.Fprintf(j.Log, "The base image %s of %s has changed.\n", dropped.base, j.name)
	}
	if j.From != "" {
		return // the user wants that stack's images, whatever they were built on
	}
	found.Offered, dropped = j.withoutOutdated(ctx, found.Offered, found.Platforms)
	if dropped != nil {
		found.Withheld = fmt.Sprintf("Stack %s has an image of the same source as %s, but your Docker has another "+
			"base image %s; --images-from %[1]s takes it anyway.", dropped.stack, j.name, dropped.base)
	}
}

// An outdatedImage names the stack of an image, and the base that has changed since it was built.
type outdatedImage struct{ stack, base string }

// withoutOutdated drops the outdated images of some platforms. It also returns the last of those, or nil.
func (j *job) withoutOutdated(
	ctx context.Context, images []*api.Image, platforms []string,
) (current []*api.Image, last *outdatedImage) {
	for _, image := range images {
		if slices.Contains(platforms, image.Platform) {
			bases := j.bases(ctx, image.Platform)
			if i := slices.IndexFunc(bases, func(b base) bool { return b.outdates(image) }); i >= 0 {
				last = &outdatedImage{stack: image.Stack, base: bases[i].name}
				continue
			}
		}
		current = append(current, image)
	}
	return current, last
}
