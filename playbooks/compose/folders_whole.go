package compose

import (
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"orch/engine/spec"
)

// hasFiles reports whether a volume of the deployed stack has started with files.
func (im *importer) hasFiles(volume string) bool {
	return len(spec.DeclaredVolume(im.options.Target.Stack, volume).GetFiles()) > 0
}

// startsWithFiles reports whether the volume of a folder is declared with its files.
func (im *importer) startsWithFiles(d *store) bool {
	t := &im.options.Target
	switch found := im.onDisk(d); {
	case found == nil || found.Tree == nil:
		return false // there is nothing to send, or too much
	case !d.hasClusterVolume:
		return true
	case spec.DeclaredVolume(t.Stack, d.volume) != nil:
		return im.hasFiles(d.volume) // a deployed declaration stays as it is
	}
	// The volume has outlived its declaration, as when its stack was removed. A local cluster mounts a folder with
	// files from the node, so there the volume has started empty.
	return !t.Local
}

// filledVolume returns the volume that starts with the files of a folder.
func (im *importer) filledVolume(s *service, d *store, m mounted) node {
	if !m.readOnly && im.options.Deploy {
		im.note(m.at, "the volume %s has the files of %s and keeps what tasks write, so they stay on their nodes: "+
			"add :ro if nothing writes there", d.volume, m.value)
	} else if !m.readOnly {
		im.note(m.at, "the volume %s starts with the files of %s and keeps what tasks write, so later changes to that "+
			"folder don't reach it: copy them with `orch cp`, or add :ro if nothing writes there", d.volume, m.value)
	}
	key := "files " + d.volume
	if im.objects[key] == nil { // all mounts of the folder share one declaration
		c, isCall := im.unnamedVolume(d.volume, m).(*call)
		if !isCall { // it is only a name, which can't take the argument `files`
			c = fn("volume", text(d.volume))
		}
		files := im.volumeFiles(s, d, m)
		im.objects[key] = &object{at: im.place(m.at)}
		im.declare(im.objects[key], d.volume, "volume", c.with("files", files))
		im.writable = append(im.writable, WritableFolder{Volume: d.volume, Dir: im.onHost(d.path)})
	}
	return im.objects[key].node()
}

// folderConfig returns the config() that mounts a folder as a whole.
func (im *importer) folderConfig(s *service, d *store, m mounted) *call {
	c := im.newFolderConfig(s, d, m.at, m.target)
	c.with("path", m.target).with("whole", word("True")).with("mode", octal(usualMode))
	return im.describeTree(c, d, func(fs.FileMode) bool { return false })
}

// volumeFiles returns the config() with the files that the volume of a folder starts with. Whatever all users may write
// to stays so.
func (im *importer) volumeFiles(s *service, d *store, m mounted) *call {
	return im.describeTree(im.newFolderConfig(s, d, m.at, ""), d, isWorldWritable)
}

func (im *importer) newFolderConfig(s *service, d *store, at []string, target text) *call {
	c := im.newConfig(s, inBundle(im.expandHome(d.path))+"/", target)
	return c.with("dir", text(im.steps.bundleFolder(d, at)))
}

// bundleFolder adds the files of a folder to the playbook, and returns the folder's path there.
func (im *importer) bundleFolder(d *store, at []string) string {
	for _, f := range im.onDisk(d).Tree.Files {
		im.addFile("", f, at)
	}
	return inBundle(im.expandHome(d.path))
}

// describeTree adds to the config() of a folder what a bundle can't hold: permissions, links and empty folders.
// keepsMode selects the permissions that are passed on exactly.
func (im *importer) describeTree(c *call, d *store, keepsMode func(fs.FileMode) bool) *call {
	tree := im.onDisk(d).Tree
	dir := path.Clean(im.expandHome(d.path))
	var modes, links dict
	var folders list
	hasEntries := map[string]bool{} // by folder
	for _, f := range tree.Files {
		name := strings.TrimPrefix(path.Clean(f.Path), dir+"/")
		hasEntries[path.Dir(name)] = true
		mode := portableMode(f.Mode)
		if keepsMode(f.Mode) {
			mode = f.Mode
		}
		if mode != usualMode {
			modes = append(modes, part{key: text(name), value: octal(mode)})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(tree.Links)) {
		hasEntries[path.Dir(name)] = true
		links = append(links, part{key: text(name), value: text(tree.Links[name])})
	}
	for name := range tree.Folders {
		hasEntries[path.Dir(name)] = true
	}
	for _, name := range slices.Sorted(maps.Keys(tree.Folders)) {
		mode := tree.Folders[name]
		if keepsMode(mode) {
			modes = append(modes, part{key: text(name), value: octal(mode)})
		}
		if keepsMode(mode) || !hasEntries[name] { // any other folder is implied by the paths in it
			folders = append(folders, part{value: text(name)})
		}
	}
	return c.with("modes", unlessEmpty(modes)).with("links", unlessEmpty(links)).with("folders", unlessEmpty(folders))
}

// usualMode has the permissions that Git and editors give to a file with the usual umask.
const usualMode fs.FileMode = 0o644

// portableMode returns the permissions of a file without what differs between checkouts of one commit: whether others
// may write depends on the umask, and Git lets all readers execute a program.
func portableMode(mode fs.FileMode) fs.FileMode {
	mode &^= 0o022 // only the owner may write
	mode |= 0o400  // the owner may read
	if mode&0o111 != 0 {
		readers := mode & 0o444
		mode |= readers >> 2 // each bit for reading becomes the one for executing
	}
	return mode
}

// isWorldWritable reports whether all users may write, which is how Compose projects admit a container's user to a
// folder.
func isWorldWritable(mode fs.FileMode) bool { return mode&0o002 != 0 }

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
	if names := privateFiles(files); names != nil && s.keys["user"] == nil {
		im.note(m.at, "only the user that the container starts as can read %s: if the program changes to another "+
			"user first, set `user:` or run `chmod a+r`", shortList(names, "other files"))
	}
}
