package compose

import (
	"path"
	"slices"
	"strings"

	"orch/engine/api"
)

// This file finds the data that a cluster already has for a store, so that no edit of the project gives a service an
// empty volume, or another service's data.
//
// A store with several mounts may turn out to have both a volume and a path on the node. basicKind then keeps each
// deployed bind, and prefers the volume for the other mounts.

// findClusterData finds the volume or the path on the node that each store has from earlier runs.
func (im *importer) findClusterData() {
	st := im.storage()
	// A deployed mount is the best evidence, so all stores get those volumes before any looks among the rest.
	for _, d := range st.stores {
		d.isOnNode = im.isDeployedAsBind(d)
		im.keepMountedVolume(d)
	}
	if len(st.users) == 0 {
		return // the cluster has no volumes or folders of this stack
	}
	for _, d := range st.stores {
		if !d.hasClusterVolume && !d.isOnNode {
			im.keepUnmounted(d)
		}
	}
}

// isDeployedAsBind reports whether the deployed stack mounts a store from the node in one of its places.
func (im *importer) isDeployedAsBind(d *store) bool {
	return slices.ContainsFunc(d.places, func(at mountPlace) bool {
		return im.isBindOf(im.storage().deployedMounts[at], d)
	})
}

// isBindOf reports whether deployed, the mount in one of a store's places, binds the store's path on the node.
func (im *importer) isBindOf(deployed *api.Mount, d *store) bool {
	if deployed.GetType() != api.MountBind || d.isAnonymous() {
		return false
	}
	if path.Clean(deployed.Source) == im.onHost(d.path) {
		return true
	}
	// The stack may have been deployed from another checkout. So in this place, any source that ends in /data counts as
	// ./data. That only keeps the mount a bind: the plan tells the user if its path changes.
	return strings.HasSuffix(deployed.Source, "/"+d.path)
}

// keepMountedVolume gives a store the volume that is deployed in one of its places, if the name fits. The mount proves
// that the store's data is there, even if another store has that volume, too, or the project declares one of that name.
// volumeOf reports such conflicts.
func (im *importer) keepMountedVolume(d *store) {
	st := im.storage()
	candidates := map[string]bool{}
	for _, at := range d.places {
		deployed := st.deployedMounts[at]
		if deployed.GetType() == api.MountVolume && !st.isDeployedAsNamed(deployed.Source) {
			candidates[deployed.Source] = true
		}
	}
	if len(candidates) == 0 {
		return
	}
	for _, name := range im.steps.volumeNames(d) {
		if candidates[name] {
			d.hasClusterVolume = true
			st.give(d, name)
			return
		}
	}
}

// isDeployedAsNamed reports whether a deployed volume is known to be a named volume, and so no store's. If two services
// have shared data:/d, and one changes to ./data:/d, the volume "data" stays with the other.
func (st *storage) isDeployedAsNamed(volume string) bool {
	return st.namedInPlace[volume] || st.customized[volume]
}

// keepUnmounted looks for a store's data among the cluster's volumes: its stack was stopped or removed, or its mount
// has moved. No mount proves whose a volume is, so any other claim to it wins.
func (im *importer) keepUnmounted(d *store) {
	st := im.storage()
	_, nodeHasFolder := st.users[im.onHost(d.path)]
	if nodeHasFolder && !d.isAnonymous() { // the path of an anonymous volume is one in the container
		d.isOnNode = true
		return
	}
	for _, name := range im.steps.volumeNames(d) {
		users, exists := st.users[name]
		isNamedVolume := st.declared[name] || st.customized[name]
		if !exists || isNamedVolume || !im.steps.isVolumeFree(name, d) {
			continue
		}
		if im.steps.hasDataOf(name, d) {
			d.hasClusterVolume = true
			d.skippedVolume = "" // the data is found, so an earlier candidate needs no note
			st.give(d, name)
			return
		}
		if !slices.ContainsFunc(users, st.isInProject) {
			d.skippedVolume = name // its services are gone, so only the user can tell
		}
	}
}

// hasDataOf reports whether a volume of the cluster, which has one of a store's volumeNames, really is that store's. A
// name such as "data" may also be left from another service.
func (im *importer) hasDataOf(volume string, d *store) bool {
	hasWholePath := strings.Contains(volume, ".") // such as blog.data
	if volume == d.hashedName() || hasWholePath {
		return true // no other path gets these names
	}
	users := im.storage().users[volume]
	if len(users) == 0 {
		return true // nobody knows who has used it, so the name has to do
	}
	return d.isMountedByAny(users) || im.isRenamed(d, volume)
}

func (d *store) isMountedByAny(services []string) bool {
	return slices.ContainsFunc(d.places, func(at mountPlace) bool { return slices.Contains(services, at.service) })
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

// noteSkippedVolume notes a volume that a store may have had, but doesn't get, unless another store has got it.
func (im *importer) noteSkippedVolume(d *store, at []string) {
	if d.skippedVolume != "" && im.storage().owners[d.skippedVolume] == nil {
		im.note(at, "%s doesn't get the volume %s, which another service has left: if that has its data, declare the "+
			"volume and mount it instead", d, d.skippedVolume)
	}
}
