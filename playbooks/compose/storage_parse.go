package compose

import (
	"path"
	"slices"
	"strings"
)

// mounted is an element of volumes.
type mounted struct {
	kind           text // its type, such as bind, volume or tmpfs
	source, target text
	value          string // source with the current values of its variables
	known          bool   // all variables in source have values
	path           string // value as a clean path, if it is a path of the project (relative, or below ~); else ""
	place          mountPlace
	owner          string // the service that has it in its volumes, from which others may inherit it
	lacksSource    bool   // it is a bind without the key source
	readOnly       bool
	create         bool // Docker would create the source if it is missing

	// The callers of parseMount set the rest.
	size, mode  node // arguments of tmpfs(), or nil
	pin, copies node // arguments from pinKey and copiesKey, or nil
	at          []string
	isProject   bool // tasks see the files of the project there, on the node or in a volume that follows them
}

func (m mounted) isAnonymous() bool { return m.kind == "volume" && m.source == "" }

// isUnpinned reports whether pinKey is false for the mount. Pinning is the default, so the only argument is False.
func (m mounted) isUnpinned() bool { return m.pin != nil }

// createsSource reports whether a bind gets the argument `create`. An unpinned folder is shared between nodes, and a
// node that lacks it must not start with an empty one.
func (m mounted) createsSource() bool { return m.create && !m.isUnpinned() }

// parseMount reads what an element of volumes mounts, and where. It makes no notes.
func (im *importer) parseMount(s *service, x any) mounted {
	if t, ok := x.(text); ok { // Compose's parser leaves some mounts with variables in the short syntax
		x = shortVolume(t)
	}
	keys := mapOf(x)
	m := mounted{kind: scalar(keys["type"]), source: scalar(keys["source"]), target: scalar(keys["target"])}
	m.owner = s.name
	m.readOnly = im.isTrue(keys["read_only"])
	m.lacksSource = m.kind == "bind" && keys["source"] == nil
	// The short syntax has the key bind, whose create_host_path is on by default (transform/volume.go of compose-go).
	if bind, has := keys["bind"].(map[string]any); has {
		m.create = bind["create_host_path"] == nil || im.isTrue(bind["create_host_path"])
	}
	m.place = mountPlace{im.mainService(s).nameInStack, path.Clean(im.valueOf(m.target))}
	m.value, m.known = im.vars.resolve(m.source)
	if m.known {
		m.value = im.relativeIfInProject(m.value)
	}
	if im.isPerTask(m.source) {
		return m // its value differs between tasks, and translateMount makes it a volume whatever its kind
	}
	if len(im.vars.used(m.source)) > 0 {
		m.chooseKindByValue()
	}
	if m.kind == "bind" && m.known && !path.IsAbs(m.value) {
		im.setProjectPath(&m)
	}
	return m
}

// relativeIfInProject returns ./data for an absolute path in the project's folder, such as the value of ${PWD}/data, so
// that both spellings are the same store. Other sources stay as they are.
func (im *importer) relativeIfInProject(source string) string {
	rest, isInside := strings.CutPrefix(source+"/", im.project.Dir+"/")
	if !isInside || im.project.Dir == "" {
		return source
	}
	return strings.TrimSuffix("./"+rest, "/")
}

// chooseKindByValue corrects the kind of a mount whose source has variables. Package project only leaves them in an
// absolute path, and in a source that starts with an unset variable.
//
// The latter is empty if another use, such as ${DATA:-/srv}, makes its param optional. Then even `type: bind` becomes a
// volume, which mountNamed notes. Deployed stacks may have their data there.
func (m *mounted) chooseKindByValue() {
	isParsedAsVolume := m.kind == "volume"
	if isParsedAsVolume {
		m.create = true // if it becomes a bind, it is created like any path in the short syntax
	}
	switch {
	case m.known && startsLikePath(m.value):
		m.kind = "bind"
	case m.known:
		m.kind = "volume"
	case isParsedAsVolume:
		// The value only comes when the playbook runs. A bind can take it then, whereas a volume's name is needed
		// during the import, to find its definition.
		m.kind = "bind"
	}
}

// startsLikePath reports whether the short syntax takes a source for a path, and not for the name of a volume.
func startsLikePath(source string) bool {
	return source != "" && strings.ContainsRune("./~", rune(source[0]))
}

// setProjectPath sets the path of a bind whose source isn't absolute. An empty source is a relative path like any
// other, and leads to the project's folder. checkSource catches a bind whose source was left out.
func (im *importer) setProjectPath(m *mounted) {
	m.path = path.Clean(m.value)
	if strings.HasPrefix(m.value, "~/..") { // Clean would drop the ~
		m.path = path.Clean(im.expandHome(m.value))
	}
	// Notes show the value, which should read as a path. compose-go drops the ./ in files that it extends or includes.
	if m.value == m.path || m.value == "" {
		m.value = shownPath(m.path)
	}
}

// isTrue is like bool, but reports no errors.
func (im *importer) isTrue(v any) bool {
	return slices.Contains([]string{"true", "y", "yes", "on", "1"}, strings.ToLower(im.valueOf(v)))
}

// isPerTask reports whether a source names a volume for each task, as data-{{.Task.Slot}} does.
func (im *importer) isPerTask(source text) bool {
	if strings.Contains(string(source), "/") {
		return false // no volume's name has a slash: /srv/{{.Task.Slot}} is a bind
	}
	// Package project has substituted the variables in a volume's name. One that is left before the template stands for
	// the start of a path, as in ${DIR}{{.Task.Slot}}.
	used := im.vars.used(source)
	return len(used) > 0 && used[0].v.isTaskAttribute
}

// shortVolume expands TARGET or SOURCE:TARGET[:OPTIONS] to the long syntax. chooseKindByValue corrects the type.
func shortVolume(t text) map[string]any {
	parts := strings.Split(string(t), ":")
	m := map[string]any{"type": text("volume"), "target": text(parts[len(parts)-1])}
	if len(parts) > 1 {
		m["source"] = text(parts[0])
		m["target"] = text(parts[1])
	}
	if len(parts) > 2 && slices.Contains(strings.Split(parts[2], ","), "ro") {
		m["read_only"] = true
	}
	return m
}
