package compose

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"orch/engine/api"
)

// mountProjectPath mounts a file or folder of the project: as a volume, as configs, or from the node.
func (im *importer) mountProjectPath(s *service, m mounted) {
	d := im.storage().folders[m.path]
	found := im.onDisk(d)
	deployed := im.storage().deployedMounts[m.place]
	im.noteSkippedVolume(d, m.at)
	switch kind := im.steps.kindOf(d, m); {
	case kind == asVolume:
		im.mountAsVolume(s, d, m)
	case kind == asConfigs:
		im.steps.addConfigs(s, d, m)
	case found == nil && isSettings(m.path) && deployed == nil:
		// Docker would put an empty folder in the place of a file such as nginx.conf.
		im.reportMissing(m.at, m.value, fmt.Sprintf("create it, and add config(%q, file = %q, path = %q)",
			path.Base(m.path), m.path, im.valueOf(m.target)))
	default:
		im.bindLocal(s, m, d, deployed)
	}
}

// mountAsVolume mounts a volume in place of a folder of the project.
func (im *importer) mountAsVolume(s *service, d *store, m mounted) {
	name := im.steps.volumeOf(d, m.at)
	var volume node
	if im.steps.startsWithFiles(d) {
		volume = im.filledVolume(s, d, m)
		m.isProject = true
	} else {
		volume = im.unnamedVolume(name, m)
		im.noteVolume(d, m, name)
	}
	im.noteHidden(d, m, name)
	im.addMount(s, m, fn("mount", volume, m.target))
}

// bindLocal mounts a path of the project from the node. deployed is the mount in its place, or nil.
func (im *importer) bindLocal(s *service, m mounted, d *store, deployed *api.Mount) {
	im.noteBind(m, d, deployed)
	m.create = m.create && im.mayCreate(m, d, deployed)
	im.steps.addBind(s, m, im.inFolder(d.path))
}

// mayCreate reports whether a node may create a path of the project that it lacks.
func (im *importer) mayCreate(m mounted, d *store, deployed *api.Mount) bool {
	// The argument is part of a task's version, so it has to stay after the node has created the folder.
	isDeployedWithCreate := im.isBindOf(deployed, d) && deployed.Create
	if im.options.Target.Local {
		return im.onDisk(d) == nil || isDeployedWithCreate
	}
	// On another node, an empty folder must not stand in for the project's files. A task that writes stays on its node.
	return isDeployedWithCreate && !m.readOnly
}

// noteBind says what it takes to mount a path of the project from the node.
func (im *importer) noteBind(m mounted, d *store, deployed *api.Mount) {
	if im.options.Target.Local {
		return
	}
	limit := limitOf(im.onDisk(d))
	hasOutgrownConfigs := limit != "" && deployed == nil && im.wasConfigs(d, m)
	switch {
	case hasOutgrownConfigs: // the nodes don't have the folder, so working tasks would lose their files
		im.problem(m.at, "%s is deployed as configs, but has outgrown them (%s): copy it into the image, or put "+
			"it on the nodes and name its absolute path there, outside the project's folder", m.value, limit)
	case limit != "" && !d.isProjectFolder():
		im.note(m.at, "%s has to exist on the node, because orch can't send it along (%s): %s",
			m.value, limit, nodePathAdvice)
	default:
		im.note(m.at, "%s has to exist on the node: %s", m.value, nodePathAdvice)
	}
}

const nodePathAdvice = "copy it there, or use a volume; if only one node has it, keep the service there with " +
	"`deploy: {placement: {constraints: [node.hostname == NODE]}}`"

// limitOf returns the limit that keeps a file or folder from becoming configs, or "".
func limitOf(f *Found) string {
	switch {
	case f == nil:
		return ""
	case f.TooLarge != nil:
		return f.TooLarge.Error()
	case f.Limit != "":
		return "a folder may have " + f.Limit
	}
	return ""
}

// wasConfigs reports whether the deployed stack has a path of the project as configs in the place of a mount. A config
// below the mount's target may come from another mount, so it only counts if the folder has that file.
func (im *importer) wasConfigs(d *store, m mounted) bool {
	st := im.storage()
	isOfIt := func(c *api.FileRef) bool {
		if c.Folder == m.place.target || path.Clean(c.Path) == m.place.target {
			return true // it is the whole folder, or the file itself
		}
		name, isBelow := strings.CutPrefix(path.Clean(c.Path), m.place.target+"/")
		return isBelow && im.open(path.Join(im.expandHome(d.path), name)) != nil
	}
	return st.hadConfigs(m.place) && slices.ContainsFunc(st.deployed[m.place.service].Task.Configs, isOfIt)
}

// noteVolume says how the volume that replaces a folder differs from it.
func (im *importer) noteVolume(d *store, m mounted, name string) {
	switch {
	case limitOf(im.onDisk(d)) != "":
		im.note(m.at, "changes to %s don't reach the volume %s, because orch can't send it along (%s): copy them with "+
			"`orch cp`, or put the folder into the image", m.value, name, limitOf(im.onDisk(d)))
	case !isEmpty(im.onDisk(d)):
		im.note(m.at, "the volume %s still replaces the folder %s, so tasks don't see the files in that folder: "+
			"see `orch volume import --help`", name, m.value)
	case d.hasClusterVolume && im.options.Target.Local:
		im.note(m.at, "the volume %s still replaces the folder %s, as it has the data of earlier runs", name, m.value)
	}
}

// noteHidden notes the folders in or around one that a volume replaces, whose mounts no longer share its files.
func (im *importer) noteHidden(d *store, m mounted, name string) {
	for _, outer := range outerPaths(d.path) {
		if im.storage().folders[outer] != nil {
			im.note(m.at, "the volume %s is not visible in the mounts of %s", name, shownPath(outer))
		}
	}
	for _, inner := range im.storage().writtenBelow[d.path] {
		getsNewVolume := !inner.isOnNode && im.writtenKind(inner) == asVolume
		if !inner.hasClusterVolume && !getsNewVolume { // a volume gets its own note, from the loop above
			im.note(m.at, "%s is not visible in the volume %s", shownPath(inner.path), name)
		}
	}
}
