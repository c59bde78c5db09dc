package spec

import (
	"path"
	"slices"
	"strings"

	"orch/engine/api"
)

// IsLocal reports whether a volume keeps its data on one node. A driver that isn't known to use the network counts as
// local, since a needless pin loses no data. So does nil, which stands for a volume that the stack doesn't declare.
func IsLocal(v *api.VolumeSpec) bool {
	if v == nil {
		return true
	}
	// A name with the task's id gives each task a new volume, so there is no data to return to.
	if v.Unpinned || strings.Contains(v.Name, api.TaskPlaceholder("id")) {
		return false
	}
	separates := func(r rune) bool { return strings.ContainsRune("/:-_.", r) }
	words := strings.FieldsFunc(strings.ToLower(v.Driver), separates)
	if slices.ContainsFunc(words, func(w string) bool { return slices.Contains(networkDrivers, w) }) {
		return false
	}
	return !slices.Contains(foreignFileSystems, strings.TrimPrefix(strings.ToLower(v.Options["type"]), "fuse."))
}

// IsOnSharedStorage reports whether every node can mount the same data. v is the mount's volume, if it has one.
func IsOnSharedStorage(m *api.Mount, v *api.VolumeSpec) bool {
	if strings.Contains(m.Source, api.TaskPlaceholder("id")) {
		return false // no other task has this data
	}
	return m.Unpinned || (m.Type == api.MountVolume && !IsLocal(v))
}

// networkDrivers has words in the names of Docker's volume plugins whose volumes every node can mount.
var networkDrivers = []string{
	"azurefile", "beegfs", "ceph", "cephfs", "cifs", "cloudstor", "efs", "gcsfuse", "gluster", "glusterfs", "hetzner",
	"juicefs", "linode", "linstor", "lizardfs", "moosefs", "netapp", "netshare", "nfs", "nfs4", "portworx", "pxd",
	"rbd", "rclone", "rexray", "s3fs", "seaweedfs", "smb", "sshfs", "storageos", "trident", "vsphere",
}

// foreignFileSystems has the values of the local driver's option `type` with which no data is on the node's disks.
var foreignFileSystems = []string{
	"ceph", "cifs", "davfs", "glusterfs", "lustre", "nfs", "nfs3", "nfs4", "ramfs", "smb3", "smbfs", "sshfs", "tmpfs",
}

// isDataFolder reports whether a mount is a path of the host in which tasks may keep data from one to the next.
func isDataFolder(m *api.Mount) bool {
	if m.Type != api.MountBind || m.Unpinned || strings.Contains(m.Source, api.TaskPlaceholder("id")) {
		return false
	}
	p := path.Clean(m.Source)
	if Inside(p, "/run/media") { // where desktops mount disks
		return true
	}
	return !isShareable(p) && !api.IsHostPath(p)
}
