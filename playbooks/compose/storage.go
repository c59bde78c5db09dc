package compose

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"orch/engine/api"
)

// volumes reads what a service mounts.
func (im *importer) volumes(s *service, at []string, v any) {
	for i, x := range listOf(v) {
		if t, ok := x.(text); ok {
			x = shortVolume(t)
		}
		m := im.mounted(s, x)
		m.at, m.pin = below(at, string(number(i))), im.pin(at, x)
		m.copies = copiesOf(x)
		for key, v := range im.each(at, x) {
			switch key {
			case "type", "source", "target":
			case "read_only":
				im.bool(m.at, v) // for its errors
			case "bind", "volume", "tmpfs":
				for key, v := range im.each(below(at, key), v) {
					switch key {
					case "size":
						m.size = im.size(m.at, v)
					case "mode":
						m.mode = im.mode(m.at, v, 0o7777)
					}
				}
			default:
				im.forgotten(below(at, key), v)
			}
		}
		im.mount(s, m)
	}
}

// mounted is an element of volumes.
type mounted struct {
	kind, source, target text
	value                string // of source
	known                bool   // the variables in source have values
	path                 string // value, if that is a path of the project: clean, and relative or below ~
	place                mountPlace
	owner                string // the service that has it in its volumes
	lacksSource          bool   // it is a bind without the key source
	readOnly, create     bool
	size, mode, pin      node
	copies               node
	at                   []string
}

func (m mounted) isAnonymous() bool { return m.kind == "volume" && m.source == "" }

// mounted reads what an element of volumes mounts, and where. It makes no notes.
func (im *importer) mounted(s *service, x any) mounted {
	if t, ok := x.(text); ok { // Compose's parser leaves some with variables as they are
		x = shortVolume(t)
	}
	keys, _ := x.(map[string]any)
	m := mounted{kind: scalar(keys["type"]), source: scalar(keys["source"]), target: scalar(keys["target"])}
	m.owner, m.readOnly = s.name, im.isTrue(keys["read_only"])
	m.lacksSource = m.kind == "bind" && keys["source"] == nil
	// The short syntax has the key bind, whose create_host_path is on by default (transform/volume.go of compose-go).
	if bind, has := keys["bind"].(map[string]any); has {
		m.create = bind["create_host_path"] == nil || im.isTrue(bind["create_host_path"])
	}
	m.place = mountPlace{cmp.Or(im.byName[s.host], s).as, path.Clean(im.valueOf(m.target))}
	m.value, m.known = im.vars.resolve(m.source)
	if rest, ok := strings.CutPrefix(m.value+"/", im.project.Dir+"/"); ok && m.known && im.project.Dir != "" {
		m.value = strings.TrimSuffix("./"+rest, "/") // as by ${PWD}
	}
	if len(im.vars.used(m.source)) > 0 && (m.known || m.kind == "volume") && !im.isPerTask(m.source) {
		m.create = m.create || m.kind == "volume" // the parser has taken the variable for a name
		m.kind = "volume"                         // it depends on the value
		if !m.known || m.value != "" && strings.ContainsRune("./~", rune(m.value[0])) {
			m.kind = "bind"
		}
	}
	if m.kind == "bind" && m.known && !path.IsAbs(m.value) && !im.isPerTask(m.source) {
		m.path = path.Clean(m.value)
		if strings.HasPrefix(m.value, "~/..") { // Clean would drop the ~
			m.path = path.Clean(im.atHome(m.value))
		}
		if m.value == m.path || m.value == "" { // compose-go drops the ./ in files that it extends or includes
			m.value = shownPath(m.path)
		}
	}
	return m
}

// isTrue is like bool, but reports no errors.
func (im *importer) isTrue(v any) bool {
	return slices.Contains([]string{"true", "y", "yes", "on", "1"}, strings.ToLower(im.valueOf(v)))
}

// isPerTask reports whether a source names a volume for each slot.
func (im *importer) isPerTask(source text) bool {
	used := im.vars.used(source)
	return len(used) > 0 && used[0].v.task && !strings.Contains(string(source), "/")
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

// drive matches what Compose's parser reads as a path of Windows.
var drive = regexp.MustCompile(`^(\./)?[a-zA-Z]:(/|$)`)

func (im *importer) mount(s *service, m mounted) {
	im.checkSource(s, m)
	switch {
	case im.isPerTask(m.source):
		c := fn("volume", m.source).with("external", boolean(im.externalTemplate(m.source)))
		im.addMount(s, m, fn("mount", c, m.target))
	case m.kind == "tmpfs":
		c := fn("tmpfs", m.target).with("size", m.size).with("mode", m.mode)
		if m.readOnly && !im.defersTask(s, m.at, "the tmpfs "+m.place.target+" isn't read-only") {
			c.with("options", texts([]string{"ro"}))
		}
		m.readOnly = false
		im.addMount(s, m, c)
	case !path.IsAbs(m.place.target) && (drive.MatchString(m.place.target) || drive.MatchString(m.value)):
		im.problem(m.at, "a volume whose name is one letter is taken for a Windows drive: give the volume a longer "+
			"name")
	case m.kind != "bind" && m.kind != "volume":
		im.todo(m.at, "%s can't be mounted as %s", m.value, m.kind)
	case m.isAnonymous():
		d := im.storage().anonymous[[2]string{m.owner, m.place.target}]
		name := im.volumeOf(d, m.at)
		im.noteChange(m, name)
		im.addMount(s, m, fn("mount", im.unnamedVolume(name, m), m.target))
	case m.kind == "volume":
		im.addMount(s, m, fn("mount", im.volume(m.value), m.target))
	case m.path != "":
		im.local(s, m)
	default:
		im.hostPath(s, m)
	}
}

// hostPath mounts an absolute path of the node.
func (im *importer) hostPath(s *service, m mounted) {
	if strings.HasSuffix(m.value, "/docker.sock") {
		im.note(m.at, "Docker's socket gives it root access to its node")
	}
	if first, _ := utf8.DecodeRuneInString(string(m.source)); first >= firstUse && !m.known {
		im.vars.uses[first-firstUse].v.kind = "path"
	}
	if was := im.storage().before[m.place]; was.GetType() == api.MountBind && im.project.Home != "" &&
		m.value == im.project.Home+was.Source && len(im.vars.used(m.source)) > 0 &&
		im.holdsBack(s, m.at, "HOME is empty in .env, so this mounts "+was.Source+" instead of "+m.value) {
		m.value, m.source = was.Source, text(was.Source)
	}
	// A folder in the place of a socket would keep its server from starting.
	m.create = m.create && !strings.HasSuffix(m.value, ".sock") && !strings.HasSuffix(m.value, ".socket")
	if was := im.storage().before[m.place]; was != nil && was.Source == m.value && !was.Create {
		// Its tasks have the folder, and need not be replaced.
		m.create = m.create && im.options.Target.Local && im.open(m.value) == nil
	}
	if m.known && !slices.ContainsFunc(im.vars.used(m.source), func(u use) bool { return u.v.task }) {
		im.noteChange(m, m.value)
	}
	im.addBind(s, m, m.source)
}

func (im *importer) addBind(s *service, m mounted, source text) {
	c := fn("bind", source, m.target).with("pin", m.pin).with("copies", m.copies)
	// A node that lacks a shared folder must not start with an empty one.
	if m.create && m.pin == nil && !im.holdsBack(s, m.at, m.value+" isn't created if it is missing") {
		c.with("create", word("True"))
	}
	im.addMount(s, m, c)
}

func (im *importer) addMount(s *service, m mounted, c *call) {
	c.with("read_only", boolean(m.readOnly))
	s.lists["mounts"] = append(s.lists["mounts"], part{value: c, at: im.place(m.at)})
}

// volume returns the volume of a name: the name itself, unless the project says more about it.
func (im *importer) volume(name string) node {
	if o := im.objects["volume "+name]; o != nil {
		return o.node()
	}
	root := []string{"volumes", name}
	o := &object{value: text(objectName(name)), at: im.place(root)}
	im.objects["volume "+name] = o
	definition := im.defined(root)
	external, as := im.external(definition, name)
	c := fn("volume", text(objectName(name)))
	for key, v := range im.each(root, definition) {
		here := below(root, key)
		switch key {
		case "driver":
			if driver := im.fixed(here, v); driver != "local" {
				c.with("driver", text(driver))
			}
		case "driver_opts":
			c.with("options", im.driverOptions(name, here, definition, v))
		case "external", "name":
		default:
			im.forgotten(here, v)
		}
	}
	if external {
		c = fn("volume", as).with("external", word("True"))
	}
	c.with("renamed_from", im.renamedFrom(root, definition))
	c.with("formerly", im.formerly(root, definition)).with("backup", im.backup(root, definition))
	c.with("copies", copiesOf(definition))
	if c.with("pin", im.pin(root, definition)); len(c.parts) > 1 {
		im.declare(o, name, "volume", c)
	}
	return o.node()
}

// declare gives an object a variable of its own.
func (im *importer) declare(o *object, name, kind string, value node) {
	o.value, o.ident = value, im.names.pick(name, kind)
	im.made = append(im.made, o)
}

// node returns how services refer to an object.
func (o *object) node() node {
	if o.ident == "" {
		return o.value
	}
	return word(o.ident)
}

// external reports whether a definition is that of an object outside the project, and its name there.
func (im *importer) external(definition any, name string) (bool, text) {
	m, _ := definition.(map[string]any)
	as := text(name)
	if m["name"] != nil {
		as = scalar(m["name"])
	}
	switch x := m["external"].(type) {
	case bool:
		return x, as
	case text:
		return x == "true", as
	case map[string]any:
		if x["name"] != nil {
			as = scalar(x["name"])
		}
		return true, as
	}
	return false, as
}

func (im *importer) dict(at []string, v any) node {
	var d dict
	for _, p := range im.pairs(at, v) {
		if p.value != nil {
			d = append(d, part{key: text(p.name), value: *p.value, at: im.place(p.path)})
		}
	}
	return unlessEmpty(d)
}

// externalTemplate reports whether the project says that volumes whose name has a template exist already.
func (im *importer) externalTemplate(source text) bool {
	for name, definition := range mapOf(im.project.Model["volumes"]) {
		if im.printed(im.taskAttributes(name, nil)) == im.printed(source) {
			external, _ := im.external(definition, name)
			return external
		}
	}
	return false
}
