package builtins

import (
	"path"
	"strings"

	"go.starlark.net/starlark"

	"orch/engine/api"
	"orch/engine/spec"
)

var copiesKind = choice(api.CopiesOne, api.CopiesPerNode)

var volumeFunc = &Func{
	Name: "volume",
	Doc: "Storage that outlives tasks.\n" +
		"A local volume pins its slot to the node that holds it, and services that mount it run on the same node.",
	Returns: "volume",
	Params: []Param{
		{Name: "name", Kind: textKind, Position: true, PerTask: true,
			Doc: "Name within the stack. Include task.slot to give each slot its own volume."},
		{Name: "driver", Kind: textKind, Default: `"local"`, Doc: "Volume driver to use."},
		{Name: "options", Kind: dict(scalarKind), Default: "{}", Doc: "Driver options."},
		{Name: "external", Kind: boolKind, Default: "False",
			Doc: "Use an existing volume, which orch never creates or removes."},
		{Name: "on_remove", Kind: choice("keep", "delete"), Default: `"keep"`,
			Doc: "What happens to its data when the stack is removed."},
		{Name: "shared", Kind: boolKind, Default: "False",
			Doc: "Allow several tasks to write to it at the same time, so an update may start a new task before the " +
				"old one has stopped."},
		{Name: "owner", Kind: ownerKind, Default: "None",
			Doc: `Numeric user and group that own the volume's folder, such as "70:70". None means the owner of that ` +
				"path in the image, or else the task's user."},
		{Name: "pin", Kind: boolKind, Default: "True",
			Doc: "Set to False if the volume has the same content on every node, so its tasks may run anywhere. Not " +
				"needed with NFS or CIFS options or well-known network drivers."},
		{Name: "formerly", Kind: list(textKind), Default: "[]",
			Doc: "Names of Docker volumes that may hold its data from before, such as one that Compose created. If a " +
				"node has one when this volume is first needed, its tasks wait until you adopt or decline it. " +
				"A volume that isn't tied to a node can't adopt one, so its deployment is refused instead."},
		{Name: "backup", Kind: backupKind, Default: "None",
			Doc: "How it is backed up: backup(), or False for no backups. None means daily if the cluster has a " +
				"target, unless it is a replica or its stack has a ttl."},
		{Name: "copies", Kind: copiesKind, Default: "None",
			Doc: `With "one", all tasks that mount it run on one node and see the same files. With "per_node", each ` +
				"node has its own copy. None means one copy if several services or a job's tasks mount it, and " +
				"otherwise a copy on each node. Several replicas may only write to it if this is set, or its name " +
				"has task.slot."},
		{Name: "renamed_from", Kind: textKind, Default: "None", PerTask: true,
			Doc: "Its previous name in this stack. It keeps that volume's data and backups; if only the new name " +
				"includes task.slot, slot 1 gets them. It has no effect if the cluster has no such volume."},
		{Name: "files", Kind: kindOf("config"), Default: "None",
			Doc: "A config(dir = ...) whose files each new copy starts with, instead of the image's. They belong to " +
				"owner, or else to the user of the first task that may write to them; if that is root, to the owner " +
				"of that path in the image. Later changes don't reach a copy that exists."},
		{Name: "replica", Kind: boolKind, Default: "False",
			Doc: "Its service can fill it again from its other replicas, as the members of a replicated database do. " +
				"If its node is lost, it starts empty instead of from a backup. Only slot 1's volume is backed up."},
		{Name: "history", Kind: kindOf("history"), Default: "None",
			Doc: "Set if it records the changes of another volume: history()."},
	},
	Example: `data = volume("influx-data")`,
	build: func(c *call) (starlark.Value, error) {
		v := &api.VolumeSpec{
			Name: c.objectName(), Driver: c.str("driver"), Options: c.dict("options"), External: c.bool("external"),
			OnRemove: c.str("on_remove"), Shared: c.bool("shared"), Owner: c.str("owner"), Origin: c.origin(),
			Unpinned: !c.bool("pin"), Formerly: c.strings("formerly"), Copies: c.str("copies"),
			Replica: c.bool("replica"),
		}
		if err := spec.CheckFormerly(v); err != nil {
			c.errorf("formerly", "%v", err)
		}
		v.RenamedFrom = c.str("renamed_from")
		if err := spec.CheckRenamedFrom(v); err != nil {
			c.errorf("renamed_from", "%v", err)
		}
		c.checkStableName("name", v.Name)
		if v.External && v.OnRemove == api.OnRemoveDelete {
			c.errorf("on_remove", "orch never deletes an external volume")
		}
		if v.External && v.Owner != "" {
			c.errorf("owner", "orch never changes an external volume")
		}
		canBeReplica := !v.External && !v.Unpinned && v.Copies != api.CopiesOne
		if v.Replica && !canBeReplica {
			c.errorf("replica", "a replica is one of several copies that orch creates, so it can't have external = "+
				`True, pin = False or copies = "one"`)
		}
		if history := get[*Value](c, "history"); history != nil {
			v.History = history.spec.(*api.HistorySpec)
		}
		c.setVolumeFiles(v)
		out := c.newValue("volume", v.Name, v, nil)
		out.files = get[*Value](c, "files")
		v.NoBackup = c.has("backup") && get[*Value](c, "backup") == nil
		if backup := get[*Value](c, "backup"); backup != nil {
			v.Backup = backup.spec.(*api.BackupSpec)
			out.backup = backup
		}
		return out, nil
	},
}

var mountedKind = Kind{Name: "volume or name", Stub: "volume_ | str", read: func(v starlark.Value) (any, error) {
	if x, ok := v.(*Value); ok && x.kind == "volume" {
		return v, nil
	}
	if _, ok := v.(starlark.String); ok {
		return v, nil
	}
	return nil, wrong("a volume or a volume's name", v)
}}

// volumeName returns the name in an argument of mountedKind.
func volumeName(argument any) string {
	if v, ok := argument.(*Value); ok {
		return v.name
	}
	name, _ := argument.(starlark.String)
	return string(name)
}

var mountFunc = &Func{
	Name:    "mount",
	Doc:     "Mounts a volume into a task.",
	Returns: "mount",
	Params: []Param{
		{Name: "volume", Kind: mountedKind, Position: true, PerTask: true,
			Doc: "The volume. A name is short for volume(name)."},
		{Name: "target", Kind: targetKind, Position: true, Doc: "Absolute path in the task."},
		{Name: "read_only", Kind: boolKind, Default: "False", Doc: "Mount it read-only."},
	},
	Example: `mount(data, "/var/lib/influxdb")`,
	build: func(c *call) (starlark.Value, error) {
		var vol *Value
		switch v := get[any](c, "volume").(type) {
		case *Value:
			vol = v
		case starlark.String:
			if !isObjectName(string(v)) {
				c.errorf("volume", "volume name %q: use letters, digits, '.', '_' and '-' (for a host path, use "+
					"bind(path, target))", string(v))
			}
			c.checkStableName("volume", string(v))
			vol = c.newValue("volume", string(v), &api.VolumeSpec{
				Name: string(v), Driver: "local", OnRemove: api.OnRemoveKeep, Origin: c.origin(),
			}, nil)
			// Its attributes must be those of volume(name), not those of this call of mount().
			vol.arguments = arguments{volumeFunc, []givenArgument{{0, string(v)}}, c.declared}
		}
		m := &api.Mount{
			Type: api.MountVolume, Target: c.str("target"), ReadOnly: c.bool("read_only"), Origin: c.origin(),
		}
		out := c.newValue("mount", m.Target, m, nil)
		if vol != nil {
			m.Source, m.Shared = vol.name, vol.spec.(*api.VolumeSpec).Shared
			out.volume = vol
		}
		return out, nil
	},
}

var bindFunc = &Func{
	Name: "bind",
	Doc: "Mounts a host path into a task.\n" +
		"A writable path pins its slot to the node, as a volume does.",
	Returns: "mount",
	Params: []Param{
		{Name: "host_path", Kind: textKind, Position: true, PerTask: true, Doc: "Absolute path on the node."},
		{Name: "target", Kind: targetKind, Position: true, Doc: "Absolute path in the task."},
		{Name: "read_only", Kind: boolKind, Default: "False", Doc: "Mount it read-only."},
		{Name: "shared", Kind: boolKind, Default: "False",
			Doc: "Allow several tasks to write to it at the same time, as with volume(shared = True). Not needed for " +
				"sockets."},
		{Name: "pin", Kind: boolKind, Default: "True",
			Doc: "Set to False if the path has the same content on every node, as with NFS, so its tasks may run " +
				"anywhere. Not needed for sockets."},
		{Name: "create", Kind: boolKind, Default: "False",
			Doc: "Create the path as a folder if the node doesn't have it. A folder that has had data is never " +
				"replaced by an empty one."},
		{Name: "copies", Kind: copiesKind, Default: "None",
			Doc: "Whether all tasks use the folder on one node or each node has its own, as with volume()."},
	},
	Example: `bind("/var/run/docker.sock", "/var/run/docker.sock", read_only = True)`,
	build: func(c *call) (starlark.Value, error) {
		m := &api.Mount{
			Type: api.MountBind, Source: c.str("host_path"), Target: c.str("target"),
			ReadOnly: c.bool("read_only"), Shared: c.bool("shared"), Unpinned: !c.bool("pin"), Origin: c.origin(),
			Create: c.bool("create"),
		}
		if c.has("host_path") && !path.IsAbs(m.Source) {
			c.errorf("host_path", "host_path must be absolute, not %q: it is a path on the node that runs the task",
				m.Source)
		}
		return c.newValue("mount", m.Target, m, nil), nil
	},
}

// setFolderCopies records the argument copies of each bind() mount. The service stores it, not the task.
func (c *call) setFolderCopies(s *api.ServiceSpec) {
	for _, v := range c.valuesOf("mounts") {
		if copies := passedAs[string](v.arguments, "copies"); copies != "" {
			spec.SetFolderCopies(s, v.spec.(*api.Mount), copies)
		}
	}
}

var tmpfsFunc = &Func{
	Name:    "tmpfs",
	Doc:     "Mounts an in-memory file system into a task. It is empty at each start.",
	Returns: "mount",
	Params: []Param{
		{Name: "target", Kind: targetKind, Position: true, Doc: "Absolute path in the task."},
		{Name: "size", Kind: sizeKind, Default: "None", Doc: "Maximum size; None means the runtime's default."},
		{Name: "mode", Kind: intKind(1, 0o7777), Default: "None", Doc: "Permissions; None means 0o1777."},
		{Name: "uid", Kind: countKind, Default: "0", Doc: "Numeric user that owns its folder."},
		{Name: "gid", Kind: countKind, Default: "0", Doc: "Numeric group that owns its folder."},
		{Name: "options", Kind: list(textKind), Default: "[]",
			Doc: "Mount options: " + api.TmpfsFlags + ". The default is nosuid and nodev, and for containers also " +
				"noexec."},
	},
	Example: `tmpfs("/tmp", size = "64Mi")`,
	build: func(c *call) (starlark.Value, error) {
		m := &api.Mount{Type: api.MountTmpfs, Target: c.str("target"), Size: get[int64](c, "size"), Origin: c.origin()}
		m.Mode, m.Flags = uint32(c.int("mode")), c.strings("options")
		m.Uid, m.Gid = uint32(c.int("uid")), uint32(c.int("gid"))
		for _, flag := range m.Flags {
			if !api.IsTmpfsFlag(flag) {
				c.errorf("options", "there is no option %q: use %s", flag, api.TmpfsFlags)
			} else if m.Size > 0 && strings.HasPrefix(flag, "size=") {
				c.errorf("options", "%q contradicts size: leave one out", flag)
			}
		}
		return c.newValue("mount", m.Target, m, nil), nil
	},
}
