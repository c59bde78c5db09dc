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
			im.todo(at, "volumes_from %s: mount the same volumes, as external ones", from)
		case im.byName[from] == nil:
			im.problem(at, "%s has the volumes of %q, which isn't in the project", s.name, from)
		default:
			im.note(at, "volumes_from has only the mounts that the file gives %s, not the volumes of its image", from)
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
	if known, ok := seen[s]; ok || s.keys["volumes_from"] == nil {
		return known
	}
	seen[s] = nil // ends a cycle
	without := func(target string) {
		all = slices.DeleteFunc(all, func(m mounted) bool { return m.place.target == target })
	}
	for _, x := range listOf(s.keys["volumes_from"]) {
		name, access, _ := strings.Cut(im.valueOf(x), ":")
		of := im.byName[name]
		if of == nil {
			continue
		}
		mounts := slices.Clone(im.inheritedMounts(of, seen))
		for _, x := range listOf(of.keys["volumes"]) {
			if m := im.parseMount(of, x); m.kind != "tmpfs" {
				m.pin = im.pin(below(of.path, "volumes"), x)
				m.copies = copiesOf(x)
				mounts = append(mounts, m)
			}
		}
		for _, m := range mounts {
			without(m.place.target)
			m.place.service = im.mainService(s).nameInStack
			m.readOnly = m.readOnly || access == "ro"
			all = append(all, m)
		}
	}
	for _, x := range listOf(s.keys["volumes"]) {
		without(im.parseMount(s, x).place.target)
	}
	for _, x := range listOf(s.keys["tmpfs"]) {
		target, _, _ := strings.Cut(im.valueOf(x), ":")
		without(path.Clean(target))
	}
	seen[s] = all
	return all
}
