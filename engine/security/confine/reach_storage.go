package confine

import (
	"regexp"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
)

func (f *finder) mount(m *api.Mount) {
	switch source := f.fill(m.Source); {
	case m.Type == api.MountTmpfs:
	case m.Type == api.MountVolume:
		f.volume(spec.Find(f.stack.GetVolumes(), m.Source))
	case m.Type != api.MountBind:
		f.add(m.Origin, "", "has a mount of type %q", m.Type)
	case m.ReadOnly && m.Create:
		const what = "mounts the node's %q read-only, and creates it if it is missing"
		f.add(m.Origin, "bind-ro:"+source, what, source).Creates = true
	case m.ReadOnly:
		f.add(m.Origin, "bind-ro:"+source, "mounts the node's %q read-only", source)
	default:
		f.add(m.Origin, "bind:"+source, "mounts the node's %q", source)
	}
}

// tmpfsOptions matches the mount options with which a volume of type tmpfs is nothing else.
var tmpfsOptions = regexp.MustCompile(`^((size|uid|gid|mode|nr_inodes)=\w+(,|$)|(noexec|nosuid|nodev|rw)(,|$))*$`)

func (f *finder) volume(v *api.VolumeSpec) {
	if f.used[v] = true; v == nil {
		return
	}
	if v.External {
		f.add(v.Origin, "volume:"+f.fill(v.Name), "uses the external volume %q", v.Name)
		return
	}
	for _, name := range v.Formerly {
		// Compose and Swarm name the volumes of a project or stack like this. Adopting one needs its grant, too.
		if !strings.HasPrefix(name, f.stack.GetName()+"_") || api.IsVolumeName(name) {
			f.add(v.Origin, "volume:"+name, "takes over the Docker volume %q", name)
		}
	}
	o := v.Options
	switch {
	case v.Driver != "" && v.Driver != "local":
		f.add(v.Origin, "volume-driver:"+v.Driver, "creates volume %q with the driver %q", v.Name, v.Driver)
	case o["type"] == "tmpfs" && o["device"] == "tmpfs" && tmpfsOptions.MatchString(o["o"]):
		return
	case slices.ContainsFunc(strings.Split(o["o"], ","), func(s string) bool { return s == "bind" || s == "rbind" }):
		grant := "bind:" + o["device"]
		if api.PerTask(grant) { // options aren't filled in
			grant = ""
		}
		f.add(v.Origin, grant, "mounts the node's %q as volume %q", o["device"], v.Name)
		return
	}
	for _, key := range keys(o) {
		f.add(v.Origin, optionGrant("volume-option", key, o[key]), "sets the option %q of volume %q", key, v.Name)
	}
}

// optionGrant returns the grant for an option of a driver. It has no value that seems to contain a credential, as
// grants appear in the audit log and in pull requests.
func optionGrant(kind, key, value string) string {
	if credential.MatchString(key + "=" + value) {
		return kind + ":" + key
	}
	return kind + ":" + key + "=" + value
}

var credential = regexp.MustCompile(`(?i)(pass|password|secret|token|key)=`)
