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
}

func (m mounted) isAnonymous() bool { return m.kind == "volume" && m.source == "" }

// createsSource reports whether a bind gets the argument `create`. An unpinned folder is shared between nodes, and a
// node that lacks it must not start with an empty one.
func (m mounted) createsSource() bool { return m.create && m.pin == nil }

// parseMount reads what an element of volumes mounts, and where. It makes no notes.
func (im *importer) parseMount(s *service, x any) mounted {
	if t, ok := x.(text); ok { // Compose's parser leaves some with variables as they are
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
	// An absolute path in the project's folder, such as ${PWD}/data, is the same as ./data.
	if rest, ok := strings.CutPrefix(m.value+"/", im.project.Dir+"/"); ok && m.known && im.project.Dir != "" {
		m.value = strings.TrimSuffix("./"+rest, "/")
	}
	if im.isPerTask(m.source) {
		return m
	}
	if len(im.vars.used(m.source)) > 0 {
		m.chooseKindByValue()
	}
	if m.kind == "bind" && m.known && !path.IsAbs(m.value) {
		im.setProjectPath(&m)
	}
	return m
}

// chooseKindByValue corrects the kind of a mount whose source has variables. Compose's parser hasn't seen their values,
// so it takes ${DATA}:/data for a named volume even if DATA is a path.
func (m *mounted) chooseKindByValue() {
	if m.kind != "volume" && !m.known {
		return // nothing contradicts the parser
	}
	if m.kind == "volume" {
		m.create = true // as for any path in the short syntax
	}
	isPath := m.value != "" && strings.ContainsRune("./~", rune(m.value[0]))
	if isPath || !m.known { // a required param counts as a path
		m.kind = "bind"
	} else {
		m.kind = "volume"
	}
}

func (im *importer) setProjectPath(m *mounted) {
	m.path = path.Clean(m.value)
	if strings.HasPrefix(m.value, "~/..") { // Clean would drop the ~
		m.path = path.Clean(im.expandHome(m.value))
	}
	if m.value == m.path || m.value == "" { // compose-go drops the ./ in files that it extends or includes
		m.value = shownPath(m.path)
	}
}

// isTrue is like bool, but reports no errors.
func (im *importer) isTrue(v any) bool {
	return slices.Contains([]string{"true", "y", "yes", "on", "1"}, strings.ToLower(im.valueOf(v)))
}

// isPerTask reports whether a source names a volume for each slot.
func (im *importer) isPerTask(source text) bool {
	used := im.vars.used(source)
	return len(used) > 0 && used[0].v.isTaskAttribute && !strings.Contains(string(source), "/")
}

// shortVolume reads SOURCE:TARGET:OPTIONS.
func shortVolume(t text) map[string]any {
	parts := strings.Split(string(t), ":")
	m := map[string]any{"type": text("volume"), "target": text(parts[len(parts)-1])}
	if len(parts) > 1 {
		m["source"], m["target"] = text(parts[0]), text(parts[1])
	}
	if len(parts) > 2 && slices.Contains(strings.Split(parts[2], ","), "ro") {
		m["read_only"] = true
	}
	return m
}
