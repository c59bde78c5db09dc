package docker

import (
	"bytes"
	"context"
	"encoding/json"
	"net/url"
	"slices"
	"strings"

	"github.com/distribution/reference"
	"github.com/docker/docker/api/types/image"
	"github.com/docker/docker/api/types/versions"
	"github.com/docker/docker/client"

	"orch/engine/api"
)

// origin is where the image that a node has under a tag came from.
type origin int

const (
	originNone     origin = iota // the node has no such image
	originBuilt                  // built, loaded or retagged here, and never pushed to the tag's repository
	originRegistry               // pulled from or pushed to the tag's repository
	originUnknown                // only the registry can tell
)

// localImage is the image that a node has under a tag.
type localImage struct {
	origin   origin
	digests  []string // in the tag's repository
	declared declared
}

// digest returns one of the image's digests, or "".
func (l localImage) digest() string {
	if len(l.digests) == 0 {
		return ""
	}
	return l.digests[0]
}

// describe adds what the image declares to a response.
func (l localImage) describe(d *api.ImageDigest) *api.ImageDigest {
	d.Health, d.Volumes = l.declared.health, l.declared.volumes
	return d
}

// asLocalBuild returns the response for an image that only this node has.
func (l localImage) asLocalBuild() *api.ImageDigest {
	return l.describe(&api.ImageDigest{Local: true})
}

// asFallback returns a response with this node's digest, if it has one, and why the registry hasn't confirmed it.
func (l localImage) asFallback(problem string) *api.ImageDigest {
	return l.describe(&api.ImageDigest{Digest: l.digest(), Problem: problem})
}

// afterFailedLookup is asFallback for an error of the registry.
func (l localImage) afterFailedLookup(err error) *api.ImageDigest {
	response := l.asFallback(err.Error())
	response.Absent = isNotFound(err)
	response.Busy = isBusy(err)
	return response
}

func (r *Runtime) localImage(ctx context.Context, tag reference.Named) (localImage, error) {
	info, err := r.docker().ImageInspect(ctx, reference.FamiliarString(tag))
	if isNotFound(err) {
		return localImage{}, nil
	}
	if err != nil {
		return localImage{}, err
	}
	l := newLocalImage(info, tag)
	if l.origin == originUnknown {
		l.origin, err = r.recordedOrigin(ctx, info.ID, tag)
		if l.origin == originBuilt {
			l.digests = nil // the containerd store lists a digest, but no other node could pull it
		}
	}
	return l, err
}

// newLocalImage interprets the response of Docker's image inspection.
//
// The classic image store lists a digest only after a pull or a push. The containerd store, which is the default since
// Docker 29, lists one for every tag: the image's ID. It also lists the name of an image that was pulled by digest
// among the tags (github.com/moby/moby, daemon/containerd/image_inspect.go).
func newLocalImage(info image.InspectResponse, tag reference.Named) localImage {
	l := localImage{origin: originBuilt, declared: declaredBy(info)}
	for _, known := range info.RepoDigests {
		digest, ok := strings.CutPrefix(known, reference.FamiliarName(tag)+"@")
		if !ok {
			continue
		}
		l.digests = append(l.digests, digest)
		l.origin = originRegistry
		isListedForAnyImage := digest == info.ID
		wasPulledByDigest := slices.Contains(info.RepoTags, known)
		if isListedForAnyImage && !wasPulledByDigest {
			l.origin = originUnknown
		}
	}
	return l
}

// identityVersion is the version of Docker's API (Docker 29.2) that added Identity to images.
const identityVersion = "1.53"

// recordedOrigin returns an image's origin according to the containerd store, which records the repositories that an
// image was pulled from or pushed to (github.com/moby/moby, daemon/containerd/image_identity.go and image_push.go).
func (r *Runtime) recordedOrigin(ctx context.Context, id string, tag reference.Named) (origin, error) {
	ping, err := r.docker().Ping(ctx)
	if err != nil || versions.LessThan(ping.APIVersion, identityVersion) {
		return originUnknown, err
	}
	// The client library negotiates an older version, and has no type for the field.
	newer, err := newClient(&r.work, client.WithTLSClientConfigFromEnv(),
		client.WithHost(r.docker().DaemonHost()), client.WithVersion(identityVersion))
	if err != nil {
		return originUnknown, err
	}
	defer newer.Close()
	var raw bytes.Buffer
	if _, err := newer.ImageInspect(ctx, id, client.ImageInspectWithRawResponse(&raw)); err != nil {
		return originUnknown, err
	}
	var info struct {
		Identity struct{ Pull []struct{ Repository string } }
	}
	if err := json.Unmarshal(raw.Bytes(), &info); err != nil {
		return originUnknown, err
	}
	// containerd records the registry without its port, and Docker normalizes the result.
	recorded := (&url.URL{Host: reference.Domain(tag)}).Hostname() + "/" + reference.Path(tag)
	want, err := reference.ParseNormalizedNamed(recorded)
	if err != nil { // an IPv6 address, which Docker fails to report
		return originUnknown, nil
	}
	for _, pull := range info.Identity.Pull {
		if pull.Repository == want.Name() {
			return originRegistry, nil
		}
	}
	return originBuilt, nil
}
