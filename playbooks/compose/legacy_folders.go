// Legacy: the files and folders of a project as 0.1.0 (2a761d3) mounted them. It had no rules for whole folders, and
// made a config of each file. Builds before 0.1.0 (5521930) also made all configs read-only.

package compose

import (
	"path"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
)

func (l *legacy) kindOf(d *store, m mounted) mountKind {
	released := l.basicKind(d, m)
	today := l.importer.kindOf(d, m)
	if l.isReleased(l.serviceAt(m.at)) {
		if released == asVolume && today == asConfigs {
			l.noteDeferred(m.at, "a volume hides the files of "+m.value, untilServiceChanges)
		}
		return released
	}
	getsNewVolume := released == asConfigs && today == asVolume && !d.hasClusterVolume
	if getsNewVolume && l.staysConfigs(d) {
		return asConfigs
	}
	return today
}

// staysConfigs reports whether a writable folder is deployed as a config for each file, and the project hasn't asked
// for a volume since. This outlasts changes of the service, because a volume would tie tasks to their nodes that can
// run anywhere.
func (l *legacy) staysConfigs(d *store) bool {
	if !d.written || l.copiesOfPath(d.path) != nil {
		return false
	}
	st := l.storage()
	for _, at := range d.places {
		isWhole := func(f *api.FileRef) bool { return f.Folder == at.target }
		if !st.hadConfigs(at) || slices.ContainsFunc(st.deployed[at.service].Task.Configs, isWhole) {
			return false
		}
	}
	return true
}

func (l *legacy) addConfigs(s *service, d *store, m mounted) {
	if !m.readOnly && l.keepsEarly(s, m.at, m.value+" is read-only") {
		m.readOnly = true
	}
	found := l.onDisk(d)
	switch {
	case found.Dir && !l.target.Local && l.staysConfigs(d):
		if !m.readOnly {
			l.note(m.at, "what a task writes to %s is lost when it is replaced, as an earlier version of orch "+
				"deployed it: add :ro if nothing writes there, or else `%s: one` to the mount's long syntax",
				m.value, copiesKey)
		}
		l.addReleasedConfigs(s, m, found)
	case l.isReleased(s):
		if effect := releasedDifference(m, found); effect != "" {
			l.noteDeferred(m.at, effect, untilServiceChanges)
		}
		l.addReleasedConfigs(s, m, found)
	default:
		l.importer.addConfigs(s, d, m)
	}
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
func (l *legacy) addReleasedConfigs(s *service, m mounted, found *Found) {
	for _, f := range found.Files {
		l.addFile("", f, m.at)
	}
	first := found.Files[0]
	if !found.Dir {
		l.addReleasedConfig(s, m, "file", first)
		return
	}
	dir := path.Clean(l.expandHome(m.path))
	targetOf := func(f File) string {
		return path.Join(l.valueOf(m.target), strings.TrimPrefix(path.Clean(f.Path), dir))
	}
	isHiddenByMount := func(f File) bool { return l.storage().targets[mountPlace{m.place.service, targetOf(f)}] }
	// One config() can stand for all files if they get the same permissions, and none has to be left out.
	if len(found.Files) > 1 && haveSameMode(found.Files) && !slices.ContainsFunc(found.Files, isHiddenByMount) {
		l.addReleasedConfig(s, m, "dir", File{Path: dir, Mode: first.Mode})
		return
	}
	for _, f := range found.Files {
		if !isHiddenByMount(f) {
			single := m
			single.target = text(targetOf(f))
			l.addReleasedConfig(s, single, "file", f)
		}
	}
}

// addReleasedConfig adds one config(), which gets the path of f as its argument "file" or "dir".
func (l *legacy) addReleasedConfig(s *service, m mounted, argument string, f File) {
	bundled := inBundle(f.Path)
	c := l.newConfig(s, bundled, m.target).with(argument, text(bundled)).with("path", m.target)
	switch {
	case isProgram(f) && m.readOnly:
		c.with("mode", word("0o555"))
	case isProgram(f):
		c.with("mode", word("0o755"))
	}
	c.with("writable", boolean(!m.readOnly))
	s.add("configs", c, l.place(m.at))
}

// haveSameMode reports whether all files are programs, or none is.
func haveSameMode(files []File) bool {
	return !slices.ContainsFunc(files, func(f File) bool { return isProgram(f) != isProgram(files[0]) })
}

func isProgram(f File) bool { return f.Mode&0o111 != 0 }

// startsWithFiles doesn't add the declaration of an existing volume to an unchanged stack.
func (l *legacy) startsWithFiles(d *store) bool {
	isUndeclared := d.hasClusterVolume && spec.DeclaredVolume(l.target.Stack, d.volume) == nil
	if isUndeclared && l.isStackReleased() {
		return false
	}
	return l.importer.startsWithFiles(d)
}

// bundleFolder puts a folder with files such as .gitkeep into another place of the bundle. The translation of 0.1.0
// leaves them out, but a service that keeps it would get all that the bundle has in the folder, and so new tasks.
func (l *legacy) bundleFolder(d *store, at []string) string {
	found := l.onDisk(d)
	isLeftOut := func(f File) bool {
		return !slices.ContainsFunc(found.Files, func(other File) bool { return other.Path == f.Path })
	}
	if len(l.target.ReleasedServices) == 0 || !slices.ContainsFunc(found.Tree.Files, isLeftOut) {
		return l.importer.bundleFolder(d, at)
	}
	const prefix = "_whole/"
	for _, f := range found.Tree.Files {
		l.addFile(prefix, f, at)
	}
	return prefix + inBundle(l.expandHome(d.path))
}
