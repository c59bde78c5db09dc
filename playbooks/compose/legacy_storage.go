// Legacy: mounts and volumes as builds before 0.1.0 (5521930) and 0.1.0 (2a761d3) translated and named them.

package compose

import (
	"path"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
)

// keepImageVolumes makes no note for a service that has to wait, because its status warns of such data.
func (l *legacy) keepImageVolumes(s *service) {
	if !l.isReleased(s) {
		l.importer.keepImageVolumes(s)
	}
}

// bindHostPath keeps /data for a source that .env sets to ${HOME}/data, because early builds had no HOME there.
func (l *legacy) bindHostPath(s *service, m mounted) {
	deployed := l.storage().deployedMounts[m.place]
	if l.lacksHome(deployed, m) &&
		l.keepsEarly(s, m.at, "HOME is empty in .env, so this mounts "+deployed.Source+" instead of "+m.value) {
		m.value = deployed.Source
		m.source = text(deployed.Source)
	}
	l.importer.bindHostPath(s, m)
}

func (l *legacy) lacksHome(deployed *api.Mount, m mounted) bool {
	if deployed.GetType() != api.MountBind || l.project.Home == "" {
		return false
	}
	return m.value == l.project.Home+deployed.Source && len(l.vars.used(m.source)) > 0
}

func (l *legacy) addBind(s *service, m mounted, source text) {
	if m.createsSource() && l.keepsEarly(s, m.at, m.value+" isn't created if it is missing") {
		m.create = false
	}
	l.importer.addBind(s, m, source)
}

func (l *legacy) addTmpfs(s *service, m mounted) {
	if m.readOnly && l.defersTask(s, m.at, "the tmpfs "+m.place.target+" isn't read-only") {
		m.readOnly = false
	}
	l.importer.addTmpfs(s, m)
}

func (l *legacy) addTmpfsOption(t *tmpfsMount, option string) {
	if !l.defersTask(t.service, t.at, "the tmpfs option "+option+" has no effect") {
		l.importer.addTmpfsOption(t, option)
	}
}

// volumeNames adds the names that earlier versions chose. They named a folder by as many of its last parts as it took
// to get a free name, and an anonymous volume by its service and its last part.
func (l *legacy) volumeNames(d *store) []string {
	all := l.importer.volumeNames(d)
	if d.isAnonymous() {
		name := objectName(l.byName[d.service].nameInStack + "-" + path.Base(d.path))
		return append(all, name+"-folder-folder", name+"-folder", name) // the suffix was added to a name that was taken
	}
	const maxNumbered = 8 // paths got numbers if they differed only in characters that a name can't have
	full := path.Clean("/" + d.path)
	for n := strings.Count(full, "/") + maxNumbered; n > 0; n-- {
		all = append(all, nameByParts(full, n))
	}
	return all
}

// isVolumeFree lets anonymous volumes of one service, such as /x/data and /y/data, find the single volume that their
// old name gave them. If the service is deployed, its mounts tell which of them share it.
func (l *legacy) isVolumeFree(name string, d *store) bool {
	if l.importer.isVolumeFree(name, d) {
		return true
	}
	st := l.storage()
	isOfSameService := d.isAnonymous() && st.owners[name][0].service == d.service
	return isOfSameService && st.deployed[d.places[0].service] == nil
}

// hasDataOf needs more evidence for the names of earlier versions, as "data" fits both ./blog/data and ./shop/data.
func (l *legacy) hasDataOf(volume string, d *store) bool {
	if slices.Contains(l.importer.volumeNames(d), volume) {
		return l.importer.hasDataOf(volume, d)
	}
	users := l.storage().users[volume]
	if len(users) == 0 {
		return l.target.Stack == nil // the name alone only counts for a removed stack, whose mounts are unknown
	}
	return d.isMountedByAny(users)
}

func (l *legacy) volumeOf(d *store, at []string) string {
	name := l.importer.volumeOf(d, at)
	if owners := l.storage().owners[name]; len(owners) > 1 {
		l.note(at, "%s and %s share the volume %s, as in earlier runs: to separate them, mount a named volume at "+
			"one of them", owners[0], owners[1], name)
	}
	return name
}

// formerly leaves the argument out for a volume that is deployed without it, so that its release stays unchanged.
func (l *legacy) formerly(root []string, definition any) node {
	deployed := spec.DeclaredVolume(l.target.Stack, objectName(root[1]))
	if deployed != nil && !deployed.External && len(deployed.Formerly) == 0 {
		return nil
	}
	return l.importer.formerly(root, definition)
}

// resolveDevice leaves a relative device as it is written, as 0.1.0 did. at starts with volumes and the volume's name.
func (l *legacy) resolveDevice(at []string, device text) text {
	name := objectName(at[1])
	value := l.valueOf(device)
	effect := "the device " + value + " isn't relative to the project"
	_, exists := l.target.Volumes[name]
	if exists && spec.DeclaredVolume(l.target.Stack, name).GetOptions()["device"] == value {
		l.note(at, "%s, as an earlier version of orch created the volume, and Docker can't change its options: to "+
			"use the project's folder, give the volume a new name and copy the data", effect)
		return device
	}
	if l.defersStack(at, effect) {
		return device
	}
	return l.importer.resolveDevice(at, device)
}
