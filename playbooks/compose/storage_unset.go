package compose

import (
	"cmp"
	"fmt"
	"path"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
)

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
	if u.Through != "" { // only this works for every env file, and for compose()
		where = "above this line"
	}
	return Note{Place: u.Place, Text: fmt.Sprintf("the variable %s is not set, so the source of a mount would be %q: "+
		"set it %s, or write ${%[1]s:-} if it may be empty", u.Variable, u.Source, where)}
}

// checkSource records a mount if it is an UnsetMount.
func (im *importer) checkSource(s *service, m mounted) {
	if len(im.project.Unset) == 0 && !m.lacksSource || m.kind == "tmpfs" {
		return
	}
	program := s.as
	if m.place.service != s.as {
		program = m.place.service + "/" + s.as
	}
	if st := im.storage(); m.lacksSource && !im.isBindOf(st.before[m.place], st.folders[m.path]) {
		im.unset = append(im.unset, UnsetMount{Program: program, Source: m.value, Place: im.place(m.at)})
	}
	check := func(key SourceKey, source string, isDeployed bool) {
		if u, lacks := im.project.Unset[key]; lacks && !isDeployed {
			at := cmp.Or(u.Place, im.place(m.at))
			mount := UnsetMount{Program: program, Variable: u.Unset, Source: source, Place: at}
			if u.Entry != "" {
				mount.Through = u.Name
			}
			im.unset = append(im.unset, mount)
		}
	}
	isDeployed := im.isDeployed(m)
	check(SourceKey{Service: m.owner, Key: m.place.target}, m.value, isDeployed)
	if m.kind != "volume" {
		return
	}
	value := func(keys ...string) string {
		return im.valueOf(im.defined(append([]string{"volumes", m.value}, keys...)))
	}
	name, device := value("name"), value("driver_opts", "device")
	was := spec.DeclaredVolume(im.options.Target.Stack, im.declaredName(m.value))
	check(SourceKey{Volume: m.value, Key: "name"}, name,
		isDeployed && (name == "" || len(was.GetFormerly()) == 0 || slices.Contains(was.Formerly, name)))
	check(SourceKey{Volume: m.value, Key: "device"}, device, was != nil && was.Options["device"] == device)
}

// isDeployed reports whether the deployed stack has a mount's source in the same place. If it has nothing there, any
// volume or folder of the stack counts.
func (im *importer) isDeployed(m mounted) bool {
	st := im.storage()
	source, was := path.Clean(m.value), st.before[m.place]
	switch {
	case im.isPerTask(m.source):
		return was != nil
	case m.isAnonymous():
		d := st.anonymous[[2]string{m.owner, m.place.target}]
		return d.kept && slices.Contains(d.names(im), d.volume)
	case m.path != "":
		d := st.folders[m.path]
		return im.isBindOf(was, d) || d.kept && slices.Contains(d.names(im), d.volume) ||
			was == nil && (d.bound || st.hadConfigs(m.place))
	case m.kind == "volume":
		source = im.declaredName(m.value)
	}
	if was != nil {
		return path.Clean(api.TaskNames{}.Fill(was.Source)) == source
	}
	_, exists := st.users[source]
	return exists
}
