package compose

import (
	"cmp"
	"strconv"
	"strings"
)

// reference reads an element of secrets or configs of a service.
func (im *importer) reference(at []string, x any) (source string, target text, mode node) {
	if t, ok := x.(text); ok {
		return im.fixed(at, t), "", nil
	}
	for key, v := range im.each(at, x) {
		switch key {
		case "source":
			source = im.fixed(at, v)
		case "target":
			target = scalar(v)
		case "mode":
			mode = im.mode(at, v, 0o777)
		default:
			im.forgotten(below(at, key), v)
		}
	}
	return source, target, mode
}

// mode returns permissions, of which only some bits count. YAML's reader has made a number of 0440; a string has octal
// digits.
func (im *importer) mode(at []string, v any, bits uint64) node {
	s := im.fixed(at, v)
	base := 10
	if _, ok := v.(text); ok {
		s, base = strings.TrimPrefix(s, "0o"), 8
	}
	n, err := strconv.ParseUint(s, base, 16)
	if err != nil {
		im.problem(at, "%s: %q are no permissions such as 0440", shown(at), s)
		return nil
	}
	return word("0o" + strconv.FormatUint(n&bits, 8))
}

// secretFiles reads the secrets that a service gets as files.
func (im *importer) secretFiles(s *service, at []string, v any) {
	for i, x := range listOf(v) {
		at := below(at, string(number(i)))
		name, target, mode := im.reference(at, x)
		if target = cmp.Or(target, text(name)); !strings.HasPrefix(string(target), "/") {
			target = "/run/secrets/" + target
		}
		of := im.declaredSecret(name, at, SecretSite{Service: s.as, Path: string(target)})
		if of == nil {
			continue
		}
		of.printed = true
		var value node = word(of.ident)
		if of.used && (of.path != target || im.printed(of.mode) != im.printed(mode)) {
			value = im.secretCall(of).with("path", target).with("mode", mode)
		} else {
			of.used, of.path, of.mode = true, target, mode
		}
		s.lists["secrets"] = append(s.lists["secrets"], part{value: value, at: im.place(at)})
	}
}

// printed returns a node for messages and comparisons.
func (im *importer) printed(n node) string {
	if n == nil {
		return ""
	}
	return (&printer{vars: im.vars, aside: true}).flat(n)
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
	for key, v := range im.each(root, definition) {
		switch key {
		case "file":
			s.file, s.known = im.fixed(below(root, key), v), true
		case "environment":
			variable := im.fixed(below(root, key), v)
			s.value, s.known, s.variable = im.project.Values[variable], im.project.Values[variable] != "", variable
		case "external", "name":
		default:
			im.forgotten(below(root, key), v)
		}
	}
	if s.variable != "" {
		im.vars.fixed[s.variable] = im.vars.fixed[s.variable] || im.vars.byName[s.variable] == nil
	}
	external, as := im.external(definition, name)
	if s.external = external; external {
		s.name = im.fixed(root, as)
	}
	im.addSecret(s, "", name)
	im.objects["secret "+name] = &object{}
	im.secrets.declared[name] = s
	return s
}

// configFiles reads the configs that a service gets.
func (im *importer) configFiles(s *service, at []string, v any) {
	for i, x := range listOf(v) {
		at := below(at, string(number(i)))
		name, target, mode := im.reference(at, x)
		root := []string{"configs", name}
		definition, ok := im.defined(root).(map[string]any)
		if !ok {
			im.problem(at, "the project has no config %q: if another file declares it, name that file, too", name)
			continue
		}
		target = cmp.Or(target, text("/"+name))
		im.objects["used config "+name] = &object{}
		c := im.newConfig(s, "/configs/"+name, target)
		for key, v := range im.each(root, definition) {
			here := below(root, key)
			switch key {
			case "file":
				file := im.fixed(here, v)
				found := im.open(file)
				if found != nil && found.TooLarge != nil {
					im.problem(here, "%v", found.TooLarge)
					continue
				}
				if found == nil || found.Dir {
					im.problem(here, "%s is missing", file)
					continue
				}
				clean := inBundle(found.Files[0].Path)
				im.files[clean] = found.Files[0].Content
				c.with("file", text(clean))
			case "content":
				if definition["environment"] != nil {
					continue // compose-go has filled it in
				}
				c.with("content", im.hidden(envSite{scope: "configs", key: name}, scalar(v), im.place(here)))
			case "environment":
				variable := im.fixed(here, v)
				if _, set := im.project.Values[variable]; !set {
					im.problem(here, "the config %s needs the variable %s: set it in .env", name, variable)
				}
				c.with("content", im.fromShell(s, pair{name: variable, path: here}))
			default:
				im.forgotten(here, v)
			}
		}
		s.lists["configs"] = append(s.lists["configs"],
			part{value: c.with("path", target).with("mode", mode), at: im.place(at)})
	}
}
