// Package tags decides which tags of registries the stacks follow, and which newer images those have had. It is pure.
//
// A release pins each tag to a digest. The leader's checks record in a row where a tag has pointed since.
package tags

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/distribution/reference"

	"orch/engine/api"
	"orch/engine/security/registry"
	"orch/engine/spec"
	"orch/engine/state"
)

// Use is an image of a registry that programs of a stack run. A program is a service, a job or a sidecar, as in
// spec.Programs.
type Use struct {
	Stack    string
	Tag      string             // as the playbook has it
	Digest   string             // "": the tag wasn't resolved, or it names an image that only nodes have
	Programs []*api.ServiceSpec // at least one; they are shared with the state
	IsPinned bool               // the playbook itself names the digest, so the stack doesn't follow the tag
}

// Image returns the name by which the programs' tasks know the image.
func (u Use) Image() string { return u.Programs[0].Task.Image }

// FollowsTag reports whether the image is where its tag once pointed, so that the tag may bring a newer one.
func (u Use) FollowsTag() bool { return u.Digest != "" && !u.IsPinned }

// Uses returns the images of registries that the services of a stack run, sorted by name. It leaves out builds, and
// images that are never pulled.
func Uses(v state.View, stack string) (all []Use) {
	for _, svc := range v.ServicesOf(stack) {
		if svc.Removed {
			continue
		}
		for _, program := range spec.Programs(&api.StackSpec{Services: []*api.ServiceSpec{svc.Spec}}).Services {
			if !spec.IsFromRegistry(program.Task) {
				continue
			}
			image := program.Task.Image
			i := slices.IndexFunc(all, func(u Use) bool { return u.Image() == image })
			if i < 0 {
				tag, digest, _ := strings.Cut(image, "@")
				all = append(all, Use{Stack: stack, Tag: tag, Digest: digest})
				i = len(all) - 1
			}
			all[i].Programs = append(all[i].Programs, program)
			all[i].IsPinned = all[i].IsPinned || namesDigest(v, v.Release(stack, svc.Release), all[i].Digest)
		}
	}
	slices.SortFunc(all, func(a, b Use) int { return cmp.Compare(a.Image(), b.Image()) })
	return all
}

// namesDigest reports whether the playbook or the parameters of a release, which may be nil, contain a digest. A spec
// doesn't tell such a digest from one that a tag was resolved to. Searching the text also works for the releases of
// earlier versions, and a digest in a comment only errs on the side of changing nothing.
func namesDigest(v state.View, r *api.Release, digest string) bool {
	_, hex, _ := strings.Cut(digest, ":")
	if hex == "" {
		return false
	}
	hasDigest := func(f *api.BundleFile) bool { return bytes.Contains(f.Content, []byte(hex)) }
	files := v.Bundle(r.GetBundleHash()).GetFiles()
	return strings.Contains(r.GetParamsJson(), hex) || slices.ContainsFunc(files, hasDigest)
}

// RowID returns the id of the row about a use's tag. Stacks share a row, and so a check, however they spell the tag.
// But they need the same login, or a stack would learn about a repository that it can't read.
func RowID(v state.View, u Use) string {
	name := u.Tag
	if named, err := reference.ParseNormalizedNamed(u.Tag); err == nil {
		name = reference.TagNameOnly(named).String()
	}
	if login := registry.Select(v.RegistryLogins(), registry.HostOf(u.Tag), u.Stack); login.GetStacks() != "" {
		return name + " " + login.Stacks
	}
	return name
}

// Platforms returns the sorted platforms of the nodes that may run a use's programs. Nodes that are down or drained
// count, because they may return.
func Platforms(v state.View, u Use) (all []string) {
	for _, n := range v.Nodes() {
		platform := spec.NodePlatform(n)
		if platform == "" || slices.Contains(all, platform) || spec.Runtime(n, api.RuntimeDocker) == nil {
			continue
		}
		if slices.ContainsFunc(u.Programs, func(program *api.ServiceSpec) bool { return spec.Fits(program, n) }) {
			all = append(all, platform)
		}
	}
	slices.Sort(all)
	return all
}
