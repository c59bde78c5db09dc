package compose

import (
	"path"
	"slices"
	"strings"
)

// addConfigs mounts a file or a folder of the project as configs.
func (im *importer) addConfigs(s *service, d *store, m mounted) {
	found := im.found(d)
	m.readOnly = m.readOnly || im.holdsBack(s, m.at, m.value+" is read-only")
	if !m.readOnly && !found.Dir {
		im.note(m.at, "each task gets its own copy of %s, and what it writes there is lost when it is replaced: "+
			"add :ro if nothing writes to it, or else mount a folder that has the file", m.value)
	}
	stays := found.Dir && !im.options.Target.Local && im.staysConfigs(d)
	if stays && !m.readOnly {
		im.note(m.at, "what a task writes to %s is lost when it is replaced, as an earlier version of orch deployed "+
			"it: add :ro if nothing writes there, or else `%s: one` to the mount's long syntax", m.value, copiesKey)
	}
	if stays || im.defersTask(s, m.at, releasedDifference(m, found)) {
		im.addReleasedConfigs(s, m, found)
		return
	}
	var c *call
	if found.Dir {
		c = im.folderConfig(s, d, m, false)
		im.notePrivate(s, m, found.Tree.Files)
	} else {
		c = im.fileConfig(s, m, found.Files[0])
		im.notePrivate(s, m, found.Files)
	}
	s.lists["configs"] = append(s.lists["configs"], part{value: c, at: im.place(m.at)})
}

// fileConfig returns the config() for a file that is mounted by itself.
func (im *importer) fileConfig(s *service, m mounted, f File) *call {
	im.addFile("", f, m.at)
	bundled := inBundle(f.Path)
	c := im.newConfig(s, bundled, m.target).with("file", text(bundled)).with("path", m.target)
	if mode := portableMode(f.Mode); m.readOnly || mode != usualMode {
		c.with("mode", octal(mode))
	}
	return c.with("writable", boolean(!m.readOnly))
}

// releasedDifference returns how the configs of addReleasedConfigs differ from a mount, or "" if that doesn't matter.
func releasedDifference(m mounted, found *Found) string {
	switch {
	case found.Dir && !m.readOnly:
		return "what a task writes to " + m.value + " is lost when it is replaced"
	case found.Dir:
		return m.value + " doesn't hide the image's files, and all users can read its own"
	case privateFiles(found.Files) != nil:
		return "all users can read " + m.value
	}
	return ""
}

// addReleasedConfigs mounts each file by itself and with fixed permissions, as 0.1.0 did.
func (im *importer) addReleasedConfigs(s *service, m mounted, found *Found) {
	add := func(source, bundled string, target text, first File) {
		c := im.newConfig(s, bundled, target).with(source, text(bundled)).with("path", target)
		switch {
		case isProgram(first) && m.readOnly:
			c.with("mode", word("0o555"))
		case isProgram(first):
			c.with("mode", word("0o755"))
		}
		c.with("writable", boolean(!m.readOnly))
		s.lists["configs"] = append(s.lists["configs"], part{value: c, at: im.place(m.at)})
	}
	for _, f := range found.Files {
		im.addFile("", f, m.at)
	}
	first, dir := found.Files[0], path.Clean(im.atHome(m.path))
	target := func(f File) string {
		return path.Join(im.valueOf(m.target), strings.TrimPrefix(path.Clean(f.Path), dir))
	}
	isCovered := func(f File) bool { return im.storage().targets[mountPlace{m.place.service, target(f)}] }
	switch {
	case !found.Dir:
		add("file", inBundle(first.Path), m.target, first)
	case len(found.Files) > 1 && alike(found.Files) && !slices.ContainsFunc(found.Files, isCovered):
		add("dir", inBundle(dir), m.target, first)
	default:
		for _, f := range found.Files {
			if !isCovered(f) { // by another mount
				add("file", inBundle(f.Path), text(target(f)), f)
			}
		}
	}
}

// addFile adds a file to the playbook, with a prefix before its path.
func (im *importer) addFile(prefix string, f File, at []string) {
	im.files[prefix+inBundle(f.Path)] = f.Content
	im.addresses(nil, f.Path, text(f.Content), at)
}

// inBundle returns the path of a file or folder of the project below the playbook's folder. ../a and ./a stay apart.
func inBundle(file string) string {
	parts := strings.Split(strings.TrimPrefix(path.Clean(file), "/"), "/")
	for i := 0; i < len(parts) && parts[i] == ".."; i++ {
		parts[i] = "_parent"
	}
	return strings.Join(parts, "/")
}

// alike reports whether all files are programs, or none is.
func alike(files []File) bool {
	return !slices.ContainsFunc(files, func(f File) bool { return isProgram(f) != isProgram(files[0]) })
}

func isProgram(f File) bool { return f.Mode&0o111 != 0 }
