package compose

import (
	"path"
	"strconv"
	"strings"
	"unicode/utf8"

	"orch/internal/lazyregexp"
)

// readVolumes reads what a service mounts.
func (im *importer) readVolumes(s *service, at []string, v any) {
	for i, x := range listOf(v) {
		if t, ok := x.(text); ok { // as in parseMount, because the loop below needs the keys, too
			x = shortVolume(t)
		}
		m := im.parseMount(s, x)
		m.at = below(at, strconv.Itoa(i))
		m.pin = im.pin(at, x)
		m.copies = copiesOf(x)
		for key, v := range im.supportedKeys(at, x) {
			switch key {
			case "type", "source", "target":
				continue // parseMount has read them
			case "read_only":
				im.bool(m.at, v) // parseMount has read it, but reports no errors
			case "bind", "volume", "tmpfs":
				im.readMountOptions(&m, below(at, key), v)
			default:
				im.reportUnhandled(below(at, key))
			}
		}
		im.translateMount(s, m)
		im.checkMountBackup(m, x)
	}
}

// readMountOptions reads the mapping bind, volume or tmpfs of a mount. parseMount has read create_host_path.
func (im *importer) readMountOptions(m *mounted, at []string, options any) {
	for key, v := range im.supportedKeys(at, options) {
		switch key {
		case "size":
			m.size = im.size(m.at, v)
		case "mode":
			m.mode = im.mode(m.at, v, 0o7777)
		}
	}
}

// drive matches what Compose's parser reads as a path of Windows.
var drive = lazyregexp.New(`^(\./)?[a-zA-Z]:(/|$)`)

// isTakenForDrive reports whether Compose's parser has misread a mount such as d:/data. It takes that for one path,
// which becomes the target, or the source if :ro follows.
func (m mounted) isTakenForDrive() bool {
	if path.IsAbs(m.place.target) {
		return false
	}
	return drive.MatchString(m.place.target) || drive.MatchString(m.value)
}

// translateMount adds a mount to its service in the playbook, or reports why it has no translation.
func (im *importer) translateMount(s *service, m mounted) {
	im.checkSource(s, m)
	switch {
	case im.isPerTask(m.source):
		c := fn("volume", m.source).with("external", boolean(im.externalTemplate(m.source)))
		im.addMount(s, m, fn("mount", c, m.target))
	case m.kind == "tmpfs":
		im.steps.addTmpfs(s, m)
	case m.isTakenForDrive(): // it would pass for an anonymous volume or a bind below
		im.problem(m.at, "a volume whose name is one letter is taken for a Windows drive: give the volume a longer "+
			"name")
	case m.kind != "bind" && m.kind != "volume":
		im.refuse(m.at, "%s can't be mounted as %s: use a volume or a bind", m.value, m.kind)
	case m.isAnonymous():
		im.mountAnonymous(s, m)
	case m.kind == "volume":
		im.mountNamed(s, m)
	case m.path != "":
		im.mountProjectPath(s, m)
	default:
		im.mountHostPath(s, m)
	}
}

func (im *importer) mountAnonymous(s *service, m mounted) {
	d := im.storage().anonymous[anonymousKey{m.owner, m.place.target}]
	name := im.steps.volumeOf(d, m.at)
	im.addMount(s, m, fn("mount", im.unnamedVolume(name, m), m.target))
}

func (im *importer) mountNamed(s *service, m mounted) {
	if len(im.vars.used(m.source)) > 0 { // only an empty param is left in a volume's name; see chooseKindByValue
		im.note(m.at, "%s lacks a value, so this mounts the volume %s: to mount a path, set the variable in .env",
			im.vars.source(m.source), im.declaredName(m.value))
	}
	im.addMount(s, m, fn("mount", im.volume(m.value), m.target))
}

// mountHostPath mounts an absolute path of the node, or a source that depends on a required param.
func (im *importer) mountHostPath(s *service, m mounted) {
	first, _ := utf8.DecodeRuneInString(string(m.source))
	if IsUse(first) && !m.known { // it starts with a variable, as ${ROOT:?}/data does
		im.vars.uses[UseIndex(first)].v.kind = "path" // so that Playbook.Examples gives it an absolute path
	}
	im.steps.bindHostPath(s, m)
}

// bindHostPath decides whether a node creates a missing path, and adds the bind.
func (im *importer) bindHostPath(s *service, m mounted) {
	if strings.HasSuffix(m.value, ".sock") || strings.HasSuffix(m.value, ".socket") {
		m.create = false // a folder in the place of a socket would keep its server from starting
	}
	// Tasks that are deployed without `create` have the folder, and adding it would replace them. That is only worth it
	// if the folder is known to be missing.
	deployed := im.storage().deployedMounts[m.place]
	isDeployedWithoutCreate := deployed != nil && deployed.Source == m.value && !deployed.Create
	if m.create && isDeployedWithoutCreate {
		m.create = im.isMissingOnNode(m.value)
	}
	im.steps.addBind(s, m, m.source)
}

func (im *importer) addBind(s *service, m mounted, source text) {
	c := fn("bind", source, m.target).with("pin", m.pin).with("copies", m.copies)
	if m.createsSource() {
		c.with("create", word("True"))
	}
	im.addMount(s, m, c)
}

func (im *importer) addMount(s *service, m mounted, c *call) {
	c.with("read_only", boolean(m.readOnly))
	s.add("mounts", c, im.place(m.at))
	if im.forbidsOverlap(m) {
		im.mainService(s).isWriter = true
	}
}

// isMissingOnNode reports whether the node is known to lack a path. The importer only sees the disk of a local cluster.
func (im *importer) isMissingOnNode(source string) bool {
	return im.options.Target.Local && im.open(source) == nil
}
