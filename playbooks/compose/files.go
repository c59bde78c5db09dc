package compose

import (
	"cmp"
	"strconv"
	"strings"
)

// fileReference reads an element of secrets or configs of a service.
func (im *importer) fileReference(at []string, x any) (source string, target text, mode node) {
	if t, ok := x.(text); ok {
		return im.substitute(at, t), "", nil
	}
	for key, v := range im.supportedKeys(at, x) {
		switch key {
		case "source":
			source = im.substitute(at, v)
		case "target":
			target = scalar(v)
		case "mode":
			mode = im.mode(at, v, 0o777)
		default:
			im.reportUnhandled(below(at, key))
		}
	}
	return source, target, mode
}

// mode returns permissions, masked with bits. A string has octal digits, whereas YAML has already turned an unquoted
// 0440 into the number 288.
func (im *importer) mode(at []string, v any, bits uint64) node {
	s := im.substitute(at, v)
	base := 10
	if _, ok := v.(text); ok {
		s = strings.TrimPrefix(s, "0o")
		base = 8
	}
	n, err := strconv.ParseUint(s, base, 16)
	if err != nil {
		im.problem(at, "%s: %q are no permissions such as 0440", shown(at), s)
		return nil
	}
	return word("0o" + strconv.FormatUint(n&bits, 8))
}

// readSecrets reads the secrets that a service gets as files.
func (im *importer) readSecrets(s *service, at []string, v any) {
	for i, x := range listOf(v) {
		at := below(at, strconv.Itoa(i))
		name, target, mode := im.fileReference(at, x)
		target = cmp.Or(target, text(name))
		if !strings.HasPrefix(string(target), "/") {
			target = "/run/secrets/" + target
		}
		site := SecretSite{Service: s.nameInStack, Path: string(target)}
		if declared := im.declaredSecret(name, at, site); declared != nil {
			s.add("secrets", im.secretFile(declared, target, mode), im.place(at))
		}
	}
}

// secretFile returns the element of the argument `secrets` for a file. The secret's declaration gets the path and mode
// of its first file, so a file that differs needs a call of its own.
func (im *importer) secretFile(s *secret, target text, mode node) node {
	s.printed = true
	if s.path == "" {
		s.path = target
		s.mode = mode
	}
	if s.path == target && im.printed(s.mode) == im.printed(mode) {
		return word(s.ident)
	}
	return im.secretCall(s).with("path", target).with("mode", mode)
}

// declaredSecret returns a secret of the project, by its name there.
func (im *importer) declaredSecret(name string, from []string, site SecretSite) *secret {
	if s := im.secrets.declared[name]; s != nil {
		return s
	}
	root := []string{"secrets", name}
	definition, ok := im.defined(root).(map[string]any)
	if !ok {
		im.problem(from, "the project has no secret %q: if another file declares it, name that file, too", name)
		return nil
	}
	s := &secret{at: im.place(root), origin: SecretOrigin{Sites: []SecretSite{site}}}
	for key, v := range im.supportedKeys(root, definition) {
		switch key {
		case "file":
			s.file = im.substitute(below(root, key), v)
			s.known = true
		case "environment":
			variable := im.substitute(below(root, key), v)
			s.value = im.project.Values[variable]
			s.known = im.project.Values[variable] != ""
			s.variable = variable
		case "external", "name":
			continue // read below
		default:
			im.reportUnhandled(below(root, key))
		}
	}
	if s.variable != "" && im.vars.byName[s.variable] == nil {
		im.vars.substituted[s.variable] = true // so that Playbook.Variables lists it
	}
	external, as := im.external(definition, name)
	if external {
		s.external = true
		s.name = im.substitute(root, as)
	}
	im.addSecret(s, "", name)
	im.secrets.declared[name] = s
	return s
}

// readConfigs reads the configs that a service gets.
func (im *importer) readConfigs(s *service, at []string, v any) {
	for i, x := range listOf(v) {
		at := below(at, strconv.Itoa(i))
		name, target, mode := im.fileReference(at, x)
		root := []string{"configs", name}
		definition, ok := im.defined(root).(map[string]any)
		if !ok {
			im.problem(at, "the project has no config %q: if another file declares it, name that file, too", name)
			continue
		}
		target = cmp.Or(target, text("/"+name))
		c := im.newConfig(s, declaredConfigSource(name), target)
		for key, v := range im.supportedKeys(root, definition) {
			here := below(root, key)
			switch key {
			case "file":
				c.with("file", im.bundleConfigFile(here, im.substitute(here, v)))
			case "content":
				if definition["environment"] != nil {
					continue // compose-go has filled it in
				}
				site := envSite{scope: "configs", key: name}
				c.with("content", im.hidePasswords(site, scalar(v), im.place(here)))
			case "environment":
				variable := im.substitute(here, v)
				if _, set := im.project.Values[variable]; !set {
					im.problem(here, "the config %s needs the variable %s: set it in .env", name, variable)
				}
				c.with("content", im.fromShell(s, pair{name: variable, path: here}))
			default:
				im.reportUnhandled(here)
			}
		}
		s.add("configs", c.with("path", target).with("mode", mode), im.place(at))
	}
}

// bundleConfigFile adds the file of a config to the playbook. It returns its path there, or nil after a problem.
func (im *importer) bundleConfigFile(at []string, file string) node {
	found := im.open(file)
	if found != nil && found.TooLarge != nil {
		im.problem(at, "%v", found.TooLarge)
		return nil
	}
	if found == nil || found.Dir {
		im.problem(at, "%s is missing", file)
		return nil
	}
	bundled := inBundle(found.Files[0].Path)
	im.files[bundled] = found.Files[0].Content
	return text(bundled)
}
