package simulate

import (
	"crypto/sha256"
	"fmt"
	"strings"

	"orch/engine/api"
	"orch/engine/image/tagcheck"
)

// registry is the one registry of a world. It keeps all images that were ever pushed.
type registry struct {
	current   map[string]string            // digests, by tag as stacks spell it
	platforms map[string]map[string]string // as in api.TagImage, by digest
	fault     string                       // why its requests fail; "": they work
	requests  RegistryRequests
}

// RegistryRequests counts the requests that the checks of tags have sent.
type RegistryRequests struct{ Heads, Gets int }

// Digest returns the digest of an image or a manifest that a test knows by a name.
func Digest(name string) string { return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(name))) }

// Push makes a tag point to an image with some manifests, by platform. From the first push on, the leader checks tags
// and refreshes stacks.
func (w *World) Push(tag, digest string, platforms map[string]string) {
	putInMap(&w.registry.current, tag, digest)
	putInMap(&w.registry.platforms, digest, platforms)
}

// RegistryFault makes the requests to the registry fail with a message. "" repairs it.
func (w *World) RegistryFault(message string) { w.registry.fault = message }

// RegistryRequests returns how many requests the checks of tags have sent so far.
func (w *World) RegistryRequests() RegistryRequests { return w.registry.requests }

// answer is a tagcheck.Ask.
func (r *registry) answer(q tagcheck.Query) (*api.TagAnswer, error) {
	tag, digest, _ := strings.Cut(q.Image, "@")
	var a *api.TagAnswer
	switch q.Kind {
	case api.TagCreated:
		return &api.TagAnswer{}, nil // the node answers, and the image has no date
	case api.TagHead:
		r.requests.Heads++
		a = &api.TagAnswer{Digest: r.current[tag], Absent: r.current[tag] == ""}
		if digest != "" {
			_, hasImage := r.platforms[digest]
			a = &api.TagAnswer{Digest: digest, Absent: !hasImage}
		}
	case api.TagPlatforms:
		r.requests.Gets++
		a = &api.TagAnswer{Platforms: r.platforms[digest], Absent: r.platforms[digest] == nil}
	}
	if r.fault != "" {
		return &api.TagAnswer{Problem: r.fault}, nil
	}
	return a, nil
}
