package compose

import (
	"path"
	"slices"
	"strings"

	"orch/engine/api"
)

// This file finds the data that a cluster already has for a store, so that no edit of the project gives a service an
// empty volume, or another service's data.

// keepDeployed gives a store what the deployed stack has mounted in its places.
func (im *importer) keepDeployed(d *store) {
	st := im.storage()
	mounted := map[string]bool{}
	for _, at := range d.places {
		deployed := st.deployedMounts[at]
		d.isOnNode = d.isOnNode || im.isBindOf(deployed, d)
		// A named volume that stays in use, or that needs a declaration, isn't the store's, even if its name fits.
		if deployed.GetType() == api.MountVolume && !st.unmoved[deployed.Source] && !st.special[deployed.Source] {
			mounted[deployed.Source] = true
		}
	}
	if len(mounted) == 0 {
		return
	}
	for _, name := range im.steps.volumeNames(d) {
		if mounted[name] {
			d.hasClusterVolume = true
			st.give(d, name)
			return
		}
	}
}

// isBindOf reports whether a deployed mount is a path of the project on the node. The project may have moved since.
func (im *importer) isBindOf(deployed *api.Mount, d *store) bool {
	if deployed.GetType() != api.MountBind || d.isAnonymous() {
		return false
	}
	return path.Clean(deployed.Source) == im.onHost(d.path) || strings.HasSuffix(deployed.Source, "/"+d.path)
}

// keepUnmounted looks for a store's data among the cluster's volumes: its stack was stopped or removed, or its mount
// has moved.
func (im *importer) keepUnmounted(d *store) {
	st := im.storage()
	if _, isOnNode := st.users[im.onHost(d.path)]; isOnNode && !d.isAnonymous() {
		d.isOnNode = true
		return
	}
	for _, name := range im.steps.volumeNames(d) {
		users, exists := st.users[name]
		isNamedVolume := st.declared[name] || st.special[name]
		if !exists || isNamedVolume || !im.steps.isVolumeFree(name, d) {
			continue
		}
		if im.hasDataOf(name, d) {
			d.hasClusterVolume = true
			d.skippedVolume = ""
			st.give(d, name)
			return
		}
		if !slices.ContainsFunc(users, st.isInProject) {
			d.skippedVolume = name // its services are gone, so only the user can tell
		}
	}
}

// hasDataOf reports whether a volume of the cluster, whose name fits a store, really is that store's. A name such as
// "data" may also be left from another service.
func (im *importer) hasDataOf(volume string, d *store) bool {
	isOwnName := volume == d.ownName()
	hasWholePath := isOwnName && strings.Contains(volume, ".") // such as blog.data
	if volume == d.hashedName() || hasWholePath {
		return true // no other path gets these names
	}
	users := im.storage().users[volume]
	if slices.ContainsFunc(d.places, func(at mountPlace) bool { return slices.Contains(users, at.service) }) {
		return true // a service that mounts the store has used it
	}
	// If nobody knows who has used it, the name has to do. A less specific name only counts for a removed stack, whose
	// mounts are unknown.
	if len(users) == 0 {
		return isOwnName || im.options.Target.Stack == nil
	}
	return isOwnName && im.isRenamed(d, volume)
}

// isRenamed reports whether a deployed service that has a volume is gone from the project, and one with the same image
// mounts the store in that place.
func (im *importer) isRenamed(d *store, volume string) bool {
	st := im.storage()
	for _, old := range st.users[volume] {
		if st.isInProject(old) {
			continue
		}
		for _, at := range d.places {
			hadItThere := st.deployedMounts[mountPlace{old, at.target}].GetSource() == volume
			if hadItThere && st.deployed[old].Task.Image == st.images[at.service] {
				return true
			}
		}
	}
	return false
}

// hadConfigs reports whether the deployed stack has configs in the place of a mount.
func (st *storage) hadConfigs(at mountPlace) bool {
	return slices.ContainsFunc(st.deployed[at.service].GetTask().GetConfigs(), func(c *api.FileRef) bool {
		return st.isInnermostMount(at, path.Clean(c.Path))
	})
}

// isInnermostMount reports whether a file of a task is in a mount, and not in another mount inside that one.
func (st *storage) isInnermostMount(at mountPlace, file string) bool {
	for p := file; p != at.target; p = path.Dir(p) {
		isRoot := p == path.Dir(p)
		if isRoot || st.targets[mountPlace{at.service, p}] {
			return false
		}
	}
	return true
}

// noteChange notes that a mount no longer has the data that it has in the deployed stack. source is its volume or its
// path on the node, or "" for configs.
func (im *importer) noteChange(m mounted, source string) {
	switch deployed := im.storage().deployedMounts[m.place]; {
	case deployed.GetType() == api.MountVolume && deployed.Source != source:
		im.note(m.at, "%s no longer has the data of the volume %s, which is kept", m.place.target, deployed.Source)
	case deployed.GetType() == api.MountBind && path.Clean(deployed.Source) != path.Clean(source):
		im.note(m.at, "%s no longer has the data in %s on the node", m.place.target, deployed.Source)
	}
}

// noteSkippedVolume notes a volume that a store may have had, but doesn't get.
func (im *importer) noteSkippedVolume(d *store, at []string) {
	if d.skippedVolume != "" && im.storage().owners[d.skippedVolume] == nil {
		im.note(at, "%s doesn't get the volume %s, which another service has left: if that has its data, declare the "+
			"volume and mount it instead", d, d.skippedVolume)
	}
}
