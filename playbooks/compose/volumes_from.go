package compose

import (
	"path"
	"slices"
	"strings"
)

// readVolumesFrom mounts what other services mount.
func (im *importer) readVolumesFrom(s *service, at []string, v any) {
	for _, x := range listOf(v) {
		from := strings.TrimSuffix(strings.TrimSuffix(im.substitute(at, x), ":ro"), ":rw")
		switch {
		case strings.HasPrefix(from, "container:"):
			im.refuse(at, "volumes_from %s: mount the same volumes, as external ones", from)
		case im.byName[from] == nil:
			im.problem(at, "%s has the volumes of %q, which isn't in the project", s.name, from)
		case len(im.offeredMounts(im.byName[from], map[*service][]mounted{})) == 0:
			im.refuse(at, "%s lists no volumes, and volumes_from doesn't share the VOLUMEs of an image: add their "+
				"paths to `volumes:` of %[1]s", from)
		}
	}
	for _, m := range im.inheritedMounts(s, map[*service][]mounted{}) {
		m.at = at
		im.translateMount(s, m)
	}
}

// inheritedMounts returns the mounts that a service gets by volumes_from. As in Docker (registerMountPoints in
// daemon/volumes.go), later ones replace earlier ones, and its own replace them all. seen has earlier results.
func (im *importer) inheritedMounts(s *service, seen map[*service][]mounted) (all []mounted) {
	if s.keys["volumes_from"] == nil {
		return nil
	}
	if known, ok := seen[s]; ok {
		return known
	}
	seen[s] = nil // ends a cycle
	for _, x := range listOf(s.keys["volumes_from"]) {
		name, access, _ := strings.Cut(im.valueOf(x), ":")
		from := im.byName[name]
		if from == nil {
			continue // readVolumesFrom reports it
		}
		for _, m := range im.offeredMounts(from, seen) {
			m.place.service = im.mainService(s).nameInStack
			m.readOnly = m.readOnly || access == "ro"
			all = append(withoutTarget(all, m.place.target), m)
		}
	}
	for _, x := range listOf(s.keys["volumes"]) {
		all = withoutTarget(all, im.parseMount(s, x).place.target)
	}
	for _, x := range listOf(s.keys["tmpfs"]) {
		target, _, _ := strings.Cut(im.valueOf(x), ":")
		all = withoutTarget(all, path.Clean(target))
	}
	seen[s] = all
	return all
}

// offeredMounts returns the mounts that others get from a service: those that it inherits, and its own except for a
// tmpfs, which containers can't share.
func (im *importer) offeredMounts(s *service, seen map[*service][]mounted) []mounted {
	all := slices.Clone(im.inheritedMounts(s, seen))
	for _, x := range listOf(s.keys["volumes"]) {
		if m := im.parseMount(s, x); m.kind != "tmpfs" {
			m.pin = im.pin(below(s.path, "volumes"), x)
			m.copies = copiesOf(x)
			all = append(all, m)
		}
	}
	return all
}

func withoutTarget(mounts []mounted, target string) []mounted {
	return slices.DeleteFunc(mounts, func(m mounted) bool { return m.place.target == target })
}
