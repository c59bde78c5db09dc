package compose

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"unicode/utf8"

	"orch/engine/api"
)

// local mounts a file or folder of the project: as a volume, as configs, or from the node.
func (im *importer) local(s *service, m mounted) {
	d := im.storage().folders[m.path]
	found, was := im.found(d), im.storage().before[m.place]
	im.notePassed(d, m.at)
	switch kind := im.kindOf(s, d, m, was); {
	case kind == asVolume:
		name := im.volumeOf(d, m.at)
		volume := im.unnamedVolume(name, m)
		if im.startsWithFiles(d) {
			volume = im.filledVolume(s, d, m)
		} else {
			im.noteVolume(d, m, name)
		}
		im.noteHidden(d, m, name)
		im.noteChange(m, name)
		im.addMount(s, m, fn("mount", volume, m.target))
	case kind == asConfigs:
		im.noteChange(m, "")
		im.addConfigs(s, d, m)
	case found == nil && isSettings(m.path) && was == nil:
		im.missing(m.at, m.value, fmt.Sprintf("create it, and add config(%q, file = %q, path = %q)", path.Base(m.path),
			m.path, im.valueOf(m.target)))
	default:
		im.bindLocal(s, m, d, was)
	}
}

// mountKind is what a path of the project becomes.
type mountKind int

const (
	asBind mountKind = iota
	asVolume
	asConfigs
)

// releasedKind is kindOf without the corrections of folderKind. What is on the disk only counts for a path that the
// cluster knows nothing about.
func (im *importer) releasedKind(d *store, m mounted, was *api.Mount) mountKind {
	found := im.found(d)
	fits := found != nil && len(found.Files) > 0 && !found.More && d.path != "."
	switch {
	case im.isBindOf(was, d):
		return asBind
	case fits && was == nil && im.storage().hadConfigs(m.place):
		return asConfigs
	case d.kept:
		return asVolume
	case d.bound:
		return asBind
	case !m.readOnly || d.written:
		return im.writtenKind(d)
	case slices.ContainsFunc(im.storage().writtenNear(d), func(o *store) bool {
		return o.bound || !o.kept && im.writtenKind(o) == asBind
	}):
		return asBind
	case fits:
		return asConfigs
	}
	return im.writtenKind(d)
}

// writtenKind returns what a new path becomes if tasks may write to it.
func (im *importer) writtenKind(d *store) mountKind {
	switch found := im.found(d); {
	case im.options.Target.Local, found == nil && isSettings(d.path):
		return asBind
	case isEmpty(found):
		return asVolume
	case found.More || d.path == ".":
		return asBind
	case settings(found.Files), !found.Dir && !isData(found.Files[0]):
		return asConfigs
	}
	return asBind
}

// isEmpty reports whether a path is missing, or a folder without files.
func isEmpty(f *Found) bool { return f == nil || f.Dir && len(f.Files) == 0 && !f.More }

// found returns what is on the disk, which it reads once.
func (im *importer) found(d *store) *Found {
	if !d.opened {
		d.found, d.opened = im.open(im.atHome(d.path)), true
	}
	return d.found
}

// bindLocal mounts a path of the project from the node.
func (im *importer) bindLocal(s *service, m mounted, d *store, was *api.Mount) {
	here := im.options.Target.Local
	switch limit := limitOf(im.found(d)); {
	case limit != "" && was == nil && im.wasConfigs(d, m):
		if !here {
			im.problem(m.at, "%s is deployed as configs, but has outgrown them (%s): copy it into the image, or put "+
				"it on the nodes and name its absolute path there, outside the project's folder", m.value, limit)
		} else {
			im.note(m.at, "%s has outgrown configs (%s), so it is mounted from this machine", m.value, limit)
		}
	case here:
	case limit != "" && d.path != ".":
		im.note(m.at, "%s has to exist on the node, because orch can't send it along (%s): copy it there, or use a "+
			"volume", m.value, limit)
	default:
		im.note(m.at, "%s has to exist on the node: copy it there, or use a volume", m.value)
	}
	// On another node, an empty folder must not stand in for the project's files. A task that writes stays on its node.
	m.create = m.create && (here && im.found(d) == nil ||
		im.isBindOf(was, d) && was.Create && (here || !m.readOnly))
	im.noteChange(m, im.onHost(d.path))
	im.addBind(s, m, im.inFolder(d.path))
}

// limitOf returns the limit that keeps a file or folder from becoming configs, or "".
func limitOf(f *Found) string {
	switch {
	case f == nil:
	case f.TooLarge != nil:
		return f.TooLarge.Error()
	case f.Limit != "":
		return "a folder may have " + f.Limit
	}
	return ""
}

// wasConfigs reports whether the deployed stack has a path of the project as configs in the place of a mount.
func (im *importer) wasConfigs(d *store, m mounted) bool {
	st := im.storage()
	isOfIt := func(c *api.FileRef) bool {
		name, isBelow := strings.CutPrefix(path.Clean(c.Path), m.place.target+"/")
		return c.Folder == m.place.target || !isBelow && name == m.place.target ||
			isBelow && im.open(path.Join(im.atHome(d.path), name)) != nil
	}
	return st.hadConfigs(m.place) && slices.ContainsFunc(st.deployed[m.place.service].Task.Configs, isOfIt)
}

// noteVolume says how the volume that replaces a folder differs from it.
func (im *importer) noteVolume(d *store, m mounted, name string) {
	switch {
	case limitOf(im.found(d)) != "":
		im.note(m.at, "changes to %s don't reach the volume %s, because orch can't send it along (%s): copy them with "+
			"`orch cp`, or put the folder into the image", m.value, name, limitOf(im.found(d)))
	case !isEmpty(im.found(d)):
		im.note(m.at, "the volume %s still replaces the folder %s, so tasks don't see the files in that folder: "+
			"see `orch volume import --help`", name, m.value)
	case im.hasFiles(name):
		im.note(m.at, "%s is empty or missing, so the volume %s keeps its files", m.value, name)
	case d.kept && im.options.Target.Local:
		im.note(m.at, "the volume %s still replaces the folder %s, as it has the data of earlier runs", name, m.value)
	default:
		im.note(m.at, "the volume %s replaces the folder %s", name, m.value)
	}
}

// noteHidden notes the folders in or around one that a volume replaces, whose mounts no longer share its files.
func (im *importer) noteHidden(d *store, m mounted, name string) {
	for _, outer := range outerPaths(d.path) {
		if im.storage().folders[outer] != nil {
			im.note(m.at, "the volume %s is not visible in the mounts of %s", name, shownPath(outer))
		}
	}
	for _, inner := range im.storage().writtenBelow[d.path] {
		if !inner.kept && (inner.bound || im.writtenKind(inner) != asVolume) {
			im.note(m.at, "%s is not visible in the volume %s", shownPath(inner.path), name)
		}
	}
}

// shownPath returns a clean path of the project as Compose files write it.
func shownPath(p string) string {
	if first, _, _ := strings.Cut(p, "/"); first == "" || first == "." || first == ".." || first == "~" {
		return p
	}
	return "./" + p
}

// atHome returns a path with the user's folder instead of ~.
func (im *importer) atHome(source string) string {
	if source == "~" || strings.HasPrefix(source, "~/") {
		return im.project.Home + source[1:]
	}
	return source
}

// onHost returns the absolute form of a project's path.
func (im *importer) onHost(source string) string {
	if source = im.atHome(source); path.IsAbs(source) {
		return path.Clean(source)
	}
	return path.Join(im.project.Dir, source)
}

// inFolder returns a path in the project's folder, which a param names, or an absolute one.
func (im *importer) inFolder(source string) text {
	if source = im.atHome(source); path.IsAbs(source) {
		return text(source)
	}
	if im.folder == nil {
		im.folder = im.vars.named("folder", im.place(nil))
		im.folder.value, im.folder.has = text(im.project.Dir), true
	}
	t := im.use(use{v: im.folder})
	if source = path.Clean(source); source != "." {
		t += text("/" + source)
	}
	return t
}

// settings reports whether all files look like what a program reads at its start, not like data.
func settings(files []File) bool {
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
	return len(f.Content) == 0 || !utf8.Valid(f.Content) || slices.Contains(f.Content, 0) ||
		strings.Contains(known, " "+path.Ext(f.Path)+" ")
}

func (im *importer) open(path string) *Found {
	if im.project.Open == nil {
		return nil
	}
	return im.project.Open(path)
}
