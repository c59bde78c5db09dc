package compose

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
)

// Compose takes a variable that isn't set for empty. So ${DATA}/pg becomes /pg for whoever forgets to set DATA, and a
// database would start there without its data. This file finds such mounts. One that is already deployed with the
// incomplete source is accepted, because its data is there.

// SourceKey names what decides the data of a mount: a Service with the mount's clean target as Key, or a Volume with
// the Key "name" or "device".
type SourceKey struct{ Service, Volume, Key string }

// UnsetMount is a mount whose source is missing or lacks a variable, and isn't what the deployed stack uses. It must
// not be deployed. It doesn't fail the import, which may know neither the cluster nor the profiles that are on.
type UnsetMount struct {
	Program  string // its service or sidecar, as spec.Programs names it
	Variable string // "": it is a bind without a source
	Through  string // the variable in the source, if an env file builds that from Variable
	Source   string // without the variable
	Place    Place
}

// Problem returns the error for deploying the mount.
func (u UnsetMount) Problem() Note {
	if u.Variable == "" {
		return Note{Place: u.Place, Text: "a bind mount needs a source: add one, such as `source: ./data`"}
	}
	where := "in .env, in your shell or with --set " + u.Variable + "=VALUE"
	if u.Through != "" {
		// Place is a line of an env file, such as DATA=${ROOT}/data. An earlier line of that file is the only place
		// for ROOT that works for every env file, and for compose().
		where = "above this line"
	}
	return Note{Place: u.Place, Text: fmt.Sprintf("the variable %s is not set, so the source of a mount would be %q: "+
		"set it %s, or write ${%[1]s:-} if it may be empty", u.Variable, u.Source, where)}
}

// checkSource records a mount if it is an UnsetMount.
func (im *importer) checkSource(s *service, m mounted) {
	if m.kind == "tmpfs" {
		return // it has no source
	}
	// A bind without a source would mount the project's folder. That is only accepted if it is deployed that way.
	st := im.storage()
	if m.lacksSource && !im.isBindOf(st.deployedMounts[m.place], st.folders[m.path]) {
		im.unset = append(im.unset, UnsetMount{Program: im.programName(s), Source: m.value, Place: im.place(m.at)})
	}
	if len(im.project.Unset) == 0 {
		return
	}
	if !im.isDeployed(m) {
		im.recordIfUnset(s, m, SourceKey{Service: m.owner, Key: m.place.target}, m.value)
	}
	if m.kind == "volume" {
		// Two keys in the definition of a volume also select its data.
		deployed := spec.DeclaredVolume(im.options.Target.Stack, im.declaredName(m.value))
		im.checkVolumeName(s, m, deployed)
		im.checkVolumeDevice(s, m, deployed)
	}
}

// checkVolumeName checks a definition such as `name: ${STAGE}-data`. deployed is nil for a new volume.
func (im *importer) checkVolumeName(s *service, m mounted, deployed *api.VolumeSpec) {
	// Unless the volume is external, `name` isn't the mount's source. It names the Docker volume to take over, which
	// the deployed volume has in Formerly. So a mount that is deployed may still ask for other data.
	name := im.valueOf(im.defined([]string{"volumes", m.value, "name"}))
	takenOver := deployed.GetFormerly()
	hasOtherName := name != "" && len(takenOver) > 0 && !slices.Contains(takenOver, name)
	if !im.isDeployed(m) || hasOtherName {
		im.recordIfUnset(s, m, SourceKey{Volume: m.value, Key: "name"}, name)
	}
}

// checkVolumeDevice checks a driver's option such as `device: ${DATA}/pg`. deployed is nil for a new volume.
func (im *importer) checkVolumeDevice(s *service, m mounted, deployed *api.VolumeSpec) {
	device := im.valueOf(im.defined([]string{"volumes", m.value, "driver_opts", "device"}))
	if deployed == nil || deployed.Options["device"] != device {
		im.recordIfUnset(s, m, SourceKey{Volume: m.value, Key: "device"}, device)
	}
}

// recordIfUnset records an UnsetMount if the value of key, which is source, lacks a variable.
func (im *importer) recordIfUnset(s *service, m mounted, key SourceKey, source string) {
	u, isUnset := im.project.Unset[key]
	if !isUnset {
		return
	}
	mount := UnsetMount{Program: im.programName(s), Variable: u.Unset, Source: source}
	mount.Place = cmp.Or(u.Place, im.place(m.at))
	if u.Entry != "" { // the variable is missing in an env file
		mount.Through = u.Name
	}
	im.unset = append(im.unset, mount)
}

// programName returns SERVICE, or SERVICE/SIDECAR for a sidecar.
func (im *importer) programName(s *service) string {
	if main := im.mainService(s); main != s {
		return main.nameInStack + "/" + s.nameInStack
	}
	return s.nameInStack
}

// isDeployed reports whether the deployed stack has a mount's source in the same place. If it has nothing there, as
// after the stack was removed or the service renamed, it is enough that the cluster has that volume or folder.
func (im *importer) isDeployed(m mounted) bool {
	st := im.storage()
	deployed := st.deployedMounts[m.place]
	if im.isPerTask(m.source) {
		return deployed != nil // each task has another source, so there is no single one to compare
	}
	if m.isAnonymous() {
		return st.anonymous[anonymousKey{m.owner, m.place.target}].hasClusterVolume
	}
	if m.path != "" {
		return im.isProjectPathDeployed(m)
	}
	source := path.Clean(m.value)
	if m.kind == "volume" {
		source = im.declaredName(m.value)
	}
	if deployed == nil {
		_, exists := st.users[source]
		return exists
	}
	// Templates such as {{.Task.Slot}} are empty in m.value, so they are emptied in the deployed source, too.
	return path.Clean(api.TaskNames{}.Fill(deployed.Source)) == source
}

// isProjectPathDeployed is isDeployed for a path of the project, which may have become a volume, a bind or configs.
func (im *importer) isProjectPathDeployed(m mounted) bool {
	st := im.storage()
	d := st.folders[m.path]
	if d.hasClusterVolume {
		return true
	}
	if deployed := st.deployedMounts[m.place]; deployed != nil {
		// Without STAGE, ./${STAGE}/data is ./data, and isBindOf would take ./prod for another checkout.
		return im.isBindOf(deployed, d) && !im.isElsewhereInProject(deployed.Source, d)
	}
	return d.isOnNode || st.hadConfigs(m.place)
}

// isElsewhereInProject reports whether a path on the node is in the project's folder, but isn't the store's path.
func (im *importer) isElsewhereInProject(source string, d *store) bool {
	source = path.Clean(source)
	return strings.HasPrefix(source, im.project.Dir+"/") && source != im.onHost(d.path)
}
