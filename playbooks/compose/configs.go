package compose

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

// addConfigs mounts a file or a folder of the project as configs.
func (im *importer) addConfigs(s *service, m mounted, found *Found) {
	m.readOnly = m.readOnly || im.holdsBack(s, m.at, m.value+" is read-only")
	add := func(source, bundled string, target text, first File) {
		c := fn("config", text(im.nameOf("config ", bundled))).with(source, text(bundled)).with("path", target)
		switch {
		case first.Program && m.readOnly:
			c.with("mode", word("0o555"))
		case first.Program:
			c.with("mode", word("0o755"))
		}
		if !m.readOnly {
			c.with("writable", word("True"))
		}
		s.lists["configs"] = append(s.lists["configs"], part{value: c, at: im.place(m.at)})
	}
	if !m.readOnly {
		im.note(m.at, "each task gets its own copy of %s, and what it writes there is lost when it is replaced: "+
			"add :ro, or use a volume", m.value)
	}
	for _, f := range found.Files {
		im.addFile(f, m.at)
	}
	switch first, dir := found.Files[0], path.Clean(im.atHome(m.path)); {
	case !found.Dir:
		add("file", inBundle(first.Path), m.target, first)
	case len(found.Files) > 1 && alike(found.Files):
		add("dir", inBundle(dir), m.target, first)
	default:
		for _, f := range found.Files {
			below := strings.TrimPrefix(path.Clean(f.Path), dir)
			add("file", inBundle(f.Path), text(path.Join(plainText(im, m.target), below)), f)
		}
	}
}

// addFile adds a file to those of the playbook.
func (im *importer) addFile(f File, at []string) {
	im.files[inBundle(f.Path)] = f.Content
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
	return !slices.ContainsFunc(files, func(f File) bool { return f.Program != files[0].Program })
}

// nameOf returns the last part of a path, and as many of those before it as no other path has. The result depends on
// the order of the calls, so it is only for configs, whose content a release has itself.
func (im *importer) nameOf(kind, full string) string {
	for n := 1; ; n++ {
		name := nameByParts(full, n)
		if o := im.objects[kind+name]; o == nil || o.value == text(full) {
			im.objects[kind+name] = &object{value: text(full)}
			return name
		}
	}
}

// nameByParts returns a name from the last n parts of a path. If it has fewer, the name ends with n.
func nameByParts(full string, n int) string {
	parts := strings.Split(strings.Trim(full, "/"), "/")
	name := objectName(strings.Join(parts[max(0, len(parts)-n):], "-"))
	if n > len(parts) {
		return objectName(fmt.Sprintf("%s-%d", name[:min(len(name), 59)], n))
	}
	return name
}
