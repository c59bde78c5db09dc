package compose

import (
	"path"
	"slices"
	"strings"
	"unicode/utf8"

	"orch/engine/api"
)

// This file decides what the mount of a project's path, such as ./data, becomes. Compose always mounts it from the
// host, but the nodes of a cluster don't have the project's folder.

// mountKind is what a path of the project becomes.
type mountKind int

const (
	asBind    mountKind = iota // a path on the node, where it has to exist
	asVolume                   // a volume, which keeps what tasks write
	asConfigs                  // copies of the files, which are part of the release
)

// kindOf decides what a mount of a project's path becomes. basicKind applies to all paths. Two more rules apply to
// folders: what tasks write to one must last, and one that they only read follows the project.
func (im *importer) kindOf(d *store, m mounted) mountKind {
	kind := im.basicKind(d, m)
	if found := im.onDisk(d); found == nil || !found.Dir || d.isProjectFolder() {
		return kind // the project's own folder is never sent along
	}
	deployed := im.storage().deployedMounts[m.place]
	if im.isBindOf(deployed, d) {
		return asBind // the node has the data
	}
	switch kind {
	case asConfigs:
		return im.reconsiderConfigs(d)
	case asVolume:
		return im.reconsiderVolume(d, deployed)
	default:
		return im.reconsiderBind(d)
	}
}

// basicKind keeps a path as the cluster has it. What is on the disk only counts for a path that is new to the cluster.
func (im *importer) basicKind(d *store, m mounted) mountKind {
	st := im.storage()
	deployed := st.deployedMounts[m.place]
	fitsConfigs := im.fitsConfigs(d)
	switch {
	case im.isBindOf(deployed, d):
		return asBind
	case fitsConfigs && deployed == nil && st.hadConfigs(m.place):
		return asConfigs
	case d.hasClusterVolume:
		return asVolume
	case d.isOnNode:
		return asBind
	case !m.readOnly || d.written:
		return im.writtenKind(d)
	case slices.ContainsFunc(st.writtenNear(d), im.isWrittenOnNode):
		return asBind // a reader of ./data has to see what another task writes to ./data/uploads
	case fitsConfigs:
		return asConfigs
	}
	return im.writtenKind(d) // it is missing, empty or too large, so :ro makes no difference
}

// fitsConfigs reports whether a path has files that a release can carry one by one. Mounting a folder as a whole also
// needs its Tree, which the reconsider functions check. The two can differ: a dangling link only fits a Tree, and
// hundreds of empty subfolders only exceed a Tree's limit.
func (im *importer) fitsConfigs(d *store) bool {
	found := im.onDisk(d)
	if found == nil || d.isProjectFolder() {
		return false
	}
	return len(found.Files) > 0 && !found.More
}

// isWrittenOnNode reports whether a path that tasks write to is mounted from the node.
func (im *importer) isWrittenOnNode(d *store) bool {
	if d.isOnNode {
		return true
	}
	return !d.hasClusterVolume && im.writtenKind(d) == asBind
}

// writtenKind returns what a new path becomes if tasks may write to it.
func (im *importer) writtenKind(d *store) mountKind {
	found := im.onDisk(d)
	switch {
	case d.backup != nil && isEmpty(found):
		return asVolume // only a volume can be backed up
	case im.options.Target.Local:
		return asBind // the node has the project, as under Compose
	case found == nil && isSettings(d.path):
		return asBind // a volume would put a folder in the place of a missing file such as nginx.conf
	case isEmpty(found):
		return asVolume // the task is going to fill it
	case found.More || d.isProjectFolder():
		return asBind // it is too much to send along
	case areAllSettings(found.Files), !found.Dir && !isData(found.Files[0]):
		return asConfigs // settings are often mounted without :ro, although nothing writes to them
	}
	return asBind // it already has data, such as a database
}

// reconsiderConfigs returns the kind of a folder whose basic kind is configs, which lose what tasks write.
func (im *importer) reconsiderConfigs(d *store) mountKind {
	switch {
	case d.written && d.hasClusterVolume:
		return asVolume // the cluster has the data there
	case im.onDisk(d).Tree == nil:
		return asBind // it can't be sent as a whole
	case !d.written:
		return asConfigs
	case im.options.Target.Local || d.isOnNode:
		return asBind // the node has the folder
	}
	return asVolume
}

// reconsiderVolume returns the kind of a folder whose basic kind is a volume, which would hide the project's files from
// tasks that only read them. deployed is the mount in its place, or nil.
func (im *importer) reconsiderVolume(d *store, deployed *api.Mount) mountKind {
	if d.written || im.onDisk(d).Tree == nil {
		return asVolume
	}
	if deployed.GetType() != api.MountVolume {
		return asConfigs // no task sees the volume here
	}
	if im.hasFiles(deployed.Source) {
		return asConfigs // the volume began as a copy of the folder, and the mount has got :ro since
	}
	if im.isSharedWithOthers(d) || im.options.Target.hasWritten(deployed.Source) {
		return asVolume // it may have data
	}
	return asConfigs // it only became a volume because the folder was empty at first
}

// reconsiderBind returns the kind of a folder whose basic kind is a bind, for which somebody would have to copy it to
// the node.
func (im *importer) reconsiderBind(d *store) mountKind {
	switch {
	case im.onDisk(d).Tree == nil:
		return asBind // it can't be sent as a whole
	case d.isOnNode || im.isSharedWithOthers(d):
		return asBind // a copy would lack what tasks write on the node
	case !d.written:
		return asConfigs
	case im.options.Target.Local:
		return asBind
	}
	return asVolume
}

// isSharedWithOthers reports whether what is written to a folder, or to one in or around it, is seen by another mount.
func (im *importer) isSharedWithOthers(d *store) bool {
	st := im.storage()
	if len(st.writtenNear(d)) > 0 {
		return true
	}
	return d.written && slices.ContainsFunc(st.stores, func(other *store) bool {
		isNested := slices.Contains(outerPaths(other.path), d.path) || slices.Contains(outerPaths(d.path), other.path)
		return !other.isAnonymous() && isNested
	})
}

// isEmpty reports whether a path is missing, or a folder without files.
func isEmpty(f *Found) bool {
	if f == nil {
		return true
	}
	return f.Dir && len(f.Files) == 0 && !f.More
}

// areAllSettings reports whether all files look like what a program reads at its start, not like data.
func areAllSettings(files []File) bool {
	return !slices.ContainsFunc(files, func(f File) bool { return !isSettings(f.Path) || !utf8.Valid(f.Content) })
}

// isSettings reports whether a file has the name of settings. Folders may have dots in their names, too: conf.d.
func isSettings(file string) bool {
	const known = " .conf .cfg .cnf .ini .toml .yml .yaml .json .xml .properties .sh .sql .lua .template .tmpl .tpl " +
		".env .rules .pem .crt .txt .hcl .alloy .vcl .acl .html "
	name := path.Base(file)
	return path.Ext(name) != name && strings.Contains(known, " "+path.Ext(name)+" ")
}

// isData reports whether a file that is mounted by itself is there to be written to. Other text files count as
// settings, whatever their name: Caddyfile, main.py.
func isData(f File) bool {
	const known = " .db .sqlite .sqlite3 .log .dat .rdb .aof "
	isBinary := !utf8.Valid(f.Content) || slices.Contains(f.Content, 0)
	return len(f.Content) == 0 || isBinary || strings.Contains(known, " "+path.Ext(f.Path)+" ")
}
