package compose

import (
	"path"
	"strings"
)

// addConfigs mounts a file or a folder of the project as configs.
func (im *importer) addConfigs(s *service, d *store, m mounted) {
	found := im.onDisk(d)
	var c *call
	if found.Dir {
		c = im.folderConfig(s, d, m)
		im.notePrivate(s, m, found.Tree.Files)
	} else {
		c = im.fileConfig(s, m, found.Files[0])
		im.notePrivate(s, m, found.Files)
	}
	s.add("configs", c, im.place(m.at))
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

// addFile adds a file to the playbook, with a prefix before its path.
func (im *importer) addFile(prefix string, f File, at []string) {
	im.files[prefix+inBundle(f.Path)] = f.Content
	im.noteAddressesIn(nil, f.Path, text(f.Content), at)
}

// inBundle returns the path of a file or folder of the project below the playbook's folder. ../a and ./a stay apart.
func inBundle(file string) string {
	parts := strings.Split(strings.TrimPrefix(path.Clean(file), "/"), "/")
	for i := 0; i < len(parts) && parts[i] == ".."; i++ {
		parts[i] = "_parent"
	}
	return strings.Join(parts, "/")
}
