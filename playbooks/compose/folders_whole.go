package compose

import (
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
)

// kindOf decides what a mount of a project's path becomes. was is the mount in its place in the deployed stack, or nil.
func (im *importer) kindOf(s *service, d *store, m mounted, was *api.Mount) mountKind {
	released := im.releasedKind(d, m, was)
	kind, what := im.folderKind(d, was, released), ""
	if kind == asConfigs && released == asVolume {
		what = "a volume hides the files of " + m.value
	}
	if kind != released && !im.defersTask(s, m.at, what) {
		return kind
	}
	return released
}

// folderKind corrects the kind that 0.1.0 gave to the mount of a folder: what tasks write to it must last, and one that
// they only read follows the project. A folder on a node stays there, as it has the data.
func (im *importer) folderKind(d *store, was *api.Mount, released mountKind) mountKind {
	found, isLocal := im.found(d), im.options.Target.Local
	switch {
	case found == nil || !found.Dir || d.path == "." || im.isBindOf(was, d):
		return released
	case released == asConfigs && d.written && d.kept:
		return asVolume
	case released == asConfigs && (found.Tree == nil || d.written && (isLocal || d.bound)):
		return asBind
	case released == asConfigs && d.written && !im.staysConfigs(d):
		return asVolume
	case found.Tree == nil:
		return released
	case released == asVolume && !d.written && (was.GetType() != api.MountVolume || im.hasFiles(was.Source)):
		return asConfigs
	case released == asVolume && !d.written && !im.isSharedWithOthers(d) && !im.options.Target.hasWritten(was.Source):
		return asConfigs // it was empty at first
	case released != asBind || d.bound || im.isSharedWithOthers(d):
		return released
	case !d.written:
		return asConfigs
	case !isLocal:
		return asVolume
	}
	return released
}

// staysConfigs reports whether an earlier version has deployed a writable folder as a config for each file, and the
// project hasn't asked for a volume since. That would tie tasks to their nodes that can run anywhere.
func (im *importer) staysConfigs(d *store) bool {
	st := im.storage()
	_, hasCopies := im.unnamedVolume("", mounted{path: d.path}).(*call)
	return d.written && !hasCopies && !slices.ContainsFunc(d.places, func(at mountPlace) bool {
		isWhole := func(f *api.FileRef) bool { return f.Folder == at.target }
		return !st.hadConfigs(at) || slices.ContainsFunc(st.deployed[at.service].Task.Configs, isWhole)
	})
}

// isSharedWithOthers reports whether what is written to a folder, or to one in or around it, is seen by another mount.
func (im *importer) isSharedWithOthers(d *store) bool {
	st := im.storage()
	return len(st.writtenNear(d)) > 0 || d.written && slices.ContainsFunc(st.stores, func(o *store) bool {
		return o.service == "" && (slices.Contains(outerPaths(o.path), d.path) ||
			slices.Contains(outerPaths(d.path), o.path))
	})
}

// hasFiles reports whether a volume of the deployed stack has started with files.
func (im *importer) hasFiles(volume string) bool {
	return len(spec.DeclaredVolume(im.options.Target.Stack, volume).GetFiles()) > 0
}

// startsWithFiles reports whether the volume of a folder is declared with its files.
func (im *importer) startsWithFiles(d *store) bool {
	t := &im.options.Target
	switch found := im.found(d); {
	case found == nil || found.Tree == nil:
		return false
	case !d.kept:
		return true
	case spec.DeclaredVolume(t.Stack, d.volume) != nil:
		return im.hasFiles(d.volume)
	}
	return !t.Local && !im.defersStack(nil, "")
}

// filledVolume returns the volume that starts with the files of a folder.
func (im *importer) filledVolume(s *service, d *store, m mounted) node {
	if m.readOnly {
		im.note(m.at, "the volume %s replaces the folder %s, because another mount writes to that", d.volume, m.value)
	} else if im.options.Deploy {
		im.note(m.at, "the volume %s has the files of %s and keeps what tasks write, so they stay on their nodes: "+
			"add :ro if nothing writes there", d.volume, m.value)
	} else {
		im.note(m.at, "the volume %s starts with the files of %s and keeps what tasks write, so later changes to that "+
			"folder don't reach it: copy them with `orch cp`, or add :ro if nothing writes there", d.volume, m.value)
	}
	key := "files " + d.volume
	if im.objects[key] == nil {
		c, isCall := im.unnamedVolume(d.volume, m).(*call)
		if !isCall {
			c = fn("volume", text(d.volume))
		}
		files := im.folderConfig(s, d, m, true)
		im.objects[key] = &object{at: im.place(m.at)}
		im.declare(im.objects[key], d.volume, "volume", c.with("files", files))
		im.writable = append(im.writable, WritableFolder{Volume: d.volume, Dir: im.onHost(d.path)})
	}
	return im.objects[key].node()
}

// folderConfig returns the config() with all that is in a folder, for a volume or to be mounted as a whole.
func (im *importer) folderConfig(s *service, d *store, m mounted, isForVolume bool) *call {
	tree, dir := im.found(d).Tree, path.Clean(im.atHome(d.path))
	// The translation of 0.1.0 leaves out files such as .gitkeep, but would get all that the bundle has in its folder.
	apart := ""
	isLeftOut := func(f File) bool {
		return !slices.ContainsFunc(im.found(d).Files, func(o File) bool { return o.Path == f.Path })
	}
	if len(im.options.Target.Released) > 0 && slices.ContainsFunc(tree.Files, isLeftOut) {
		apart = "_whole/"
	}
	target := m.target
	if isForVolume {
		target = ""
	}
	c := im.newConfig(s, inBundle(dir)+"/", target).with("dir", text(apart+inBundle(dir)))
	if !isForVolume {
		c.with("path", m.target).with("whole", word("True")).with("mode", octal(usualMode))
	}
	var modes, links dict
	var folders list
	used := map[string]bool{} // the folders that something is in
	for _, f := range tree.Files {
		im.addFile(apart, f, m.at)
		name, mode := strings.TrimPrefix(path.Clean(f.Path), dir+"/"), portableMode(f.Mode)
		if used[path.Dir(name)] = true; isForVolume && isOpen(f.Mode) {
			mode = f.Mode
		}
		if mode != usualMode {
			modes = append(modes, part{key: text(name), value: octal(mode)})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(tree.Links)) {
		used[path.Dir(name)], links = true, append(links, part{key: text(name), value: text(tree.Links[name])})
	}
	for name := range tree.Folders {
		used[path.Dir(name)] = true
	}
	for _, name := range slices.Sorted(maps.Keys(tree.Folders)) {
		if isForVolume && isOpen(tree.Folders[name]) {
			modes = append(modes, part{key: text(name), value: octal(tree.Folders[name])})
		} else if used[name] {
			continue
		}
		folders = append(folders, part{value: text(name)})
	}
	return c.with("modes", unlessEmpty(modes)).with("links", unlessEmpty(links)).with("folders", unlessEmpty(folders))
}

// usualMode has the permissions that Git and editors give to a file with the usual umask.
const usualMode fs.FileMode = 0o644

// portableMode returns the permissions of a file without what differs between checkouts of one commit: whether others
// may write depends on the umask, and Git lets all readers execute a program.
func portableMode(mode fs.FileMode) fs.FileMode {
	if mode = mode&^0o022 | 0o400; mode&0o111 != 0 {
		mode |= mode & 0o444 >> 2
	}
	return mode
}

// isOpen reports whether all users may write, which is how Compose projects admit a container's user to a folder.
func isOpen(mode fs.FileMode) bool { return mode&0o002 != 0 }

func octal(mode fs.FileMode) word { return word(fmt.Sprintf("0o%o", uint32(mode))) }

// privateFiles returns the paths of the files that only their owner or group may read.
func privateFiles(files []File) (names []string) {
	for _, f := range files {
		if f.Mode&0o004 == 0 {
			names = append(names, shownPath(path.Clean(f.Path)))
		}
	}
	return names
}

// notePrivate notes the files that a program can't read once it has given up root. On one machine, Compose would let it
// if it changes to their owner.
func (im *importer) notePrivate(s *service, m mounted, files []File) {
	if names := privateFiles(files); names != nil && s.node["user"] == nil {
		im.note(m.at, "only the user that the container starts as can read %s: if the program changes to another "+
			"user first, set `user:` or run `chmod a+r`", several(names, "other files"))
	}
}
