package compose

import (
	"cmp"
	"path"
	"path/filepath"
	"strings"
)

func (im *importer) open(path string) *Found {
	if im.project.Open == nil {
		return nil
	}
	return im.project.Open(path)
}

// onDisk returns what is on the disk, which it reads once.
func (im *importer) onDisk(d *store) *Found {
	if !d.opened {
		d.found = im.open(im.expandHome(d.path))
		d.opened = true
	}
	return d.found
}

// shownPath returns a clean path of the project as Compose files write it.
func shownPath(p string) string {
	switch first, _, _ := strings.Cut(p, "/"); first {
	case "", ".", "..", "~":
		return p
	}
	return "./" + p
}

// outerPaths returns the folders that a path of the project is in.
func outerPaths(p string) (all []string) {
	for !isOutermost(p) {
		p = path.Dir(p)
		all = append(all, p)
	}
	return all
}

// isOutermost reports whether a path's text names no folder around it.
func isOutermost(p string) bool {
	if path.Base(p) == ".." {
		return true // path.Dir would lead back toward the project, not out of it
	}
	return p == "." || p == "~" || p == "/"
}

// expandHome returns a path with the user's folder instead of ~.
func (im *importer) expandHome(source string) string {
	if source == "~" || strings.HasPrefix(source, "~/") {
		return im.project.Home + source[1:]
	}
	return source
}

// onHost returns the absolute form of a project's path.
func (im *importer) onHost(source string) string {
	source = im.expandHome(source)
	if path.IsAbs(source) {
		return path.Clean(source)
	}
	return path.Join(im.project.Dir, source)
}

// inFolder returns a path in the project's folder, which a param names, or an absolute one.
func (im *importer) inFolder(source string) text {
	source = im.expandHome(source)
	if path.IsAbs(source) {
		return text(source)
	}
	if im.folder == nil {
		im.folder = im.vars.named("folder", im.place(nil))
		im.folder.value = text(im.project.Dir)
		im.folder.hasDefault = true
	}
	t := im.use(use{v: im.folder})
	source = path.Clean(source)
	if source != "." {
		t += text("/" + source)
	}
	return t
}

// absolute returns a path of the project that starts in dir.
func (im *importer) absolute(dir, p string) string {
	if rest, ok := strings.CutPrefix(p, "~/"); ok {
		return path.Join(im.project.Home, rest)
	}
	if path.IsAbs(p) {
		return path.Clean(p)
	}
	return path.Join(dir, p)
}

// fromPlaybook returns an absolute path as the playbook writes it.
func (im *importer) fromPlaybook(p string) string {
	return relative(cmp.Or(im.options.Dir, im.project.Dir), p)
}

func relative(dir, p string) string {
	rel, err := filepath.Rel(dir, p)
	if err != nil {
		return p
	}
	return rel
}
