package confine

import (
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/internal/lazyregexp"
)

func (f *finder) scanMount(m *api.Mount) {
	source := f.fillNames(m.Source)
	switch {
	case m.Type == api.MountTmpfs:
		return // it has no files of the node
	case m.Type == api.MountVolume:
		f.scanVolume(spec.Find(f.stack.GetVolumes(), m.Source))
	case m.Type != api.MountBind:
		f.add(m.Origin, noGrant, "has a mount of type %q", m.Type)
	case m.ReadOnly && m.Create:
		const what = "mounts the node's %q read-only, and creates it if it is missing"
		reach := f.add(m.Origin, "bind-ro:"+source, what, source)
		reach.Creates = true // AllowsReach then requires a grant for exactly this path, or a writable one
	case m.ReadOnly:
		f.add(m.Origin, "bind-ro:"+source, "mounts the node's %q read-only", source)
	default:
		f.add(m.Origin, "bind:"+source, "mounts the node's %q", source)
	}
}

// tmpfsOptions matches the harmless mount options of a tmpfs. Others, such as bind, could make it mount something else.
var tmpfsOptions = lazyregexp.New(`^((size|uid|gid|mode|nr_inodes)=\w+(,|$)|(noexec|nosuid|nodev|rw)(,|$))*$`)

// scanVolume checks a volume. v is nil if a task names one that the stack doesn't declare.
func (f *finder) scanVolume(v *api.VolumeSpec) {
	f.scanned[v] = true
	if v == nil {
		return
	}
	if v.External {
		f.add(v.Origin, "volume:"+f.fillNames(v.Name), "uses the external volume %q", v.Name)
		return
	}
	// `formerly` names Docker volumes from before the cluster, whose data this volume may adopt.
	for _, name := range v.Formerly {
		// Compose and Swarm call a stack's volumes STACK_NAME. For a stack named "orch", that would also fit the
		// volumes that orch manages for other stacks.
		isOwn := strings.HasPrefix(name, f.stack.GetName()+"_") && !api.IsVolumeName(name)
		if !isOwn {
			f.add(v.Origin, "volume:"+name, "takes over the Docker volume %q", name)
		}
	}
	f.scanVolumeDriver(v)
}

// scanVolumeDriver checks the driver of a volume, and what its options make of it.
func (f *finder) scanVolumeDriver(v *api.VolumeSpec) {
	switch {
	case v.Driver != "" && v.Driver != "local":
		f.add(v.Origin, "volume-driver:"+v.Driver, "creates volume %q with the driver %q", v.Name, v.Driver)
		f.scanVolumeOptions(v)
	case isHarmlessTmpfs(v.Options):
		return // it has no files of the node
	case api.IsBindVolume(v.Driver, v.Options):
		folder := v.Options["device"]
		grant := "bind:" + folder
		if api.PerTask(grant) { // placeholders in options aren't filled in, unlike those in the path of a mount
			grant = noGrant
		}
		f.add(v.Origin, grant, "mounts the node's %q as volume %q", folder, v.Name)
	default:
		f.scanVolumeOptions(v)
	}
}

func isHarmlessTmpfs(options map[string]string) bool {
	return options["type"] == "tmpfs" && options["device"] == "tmpfs" && tmpfsOptions.MatchString(options["o"])
}

func (f *finder) scanVolumeOptions(v *api.VolumeSpec) {
	for _, key := range keys(v.Options) {
		grant := optionGrant("volume-option", key, v.Options[key])
		f.add(v.Origin, grant, "sets the option %q of volume %q", key, v.Name)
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

var credential = lazyregexp.New(`(?i)(pass|password|secret|token|key)=`)
