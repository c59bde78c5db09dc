package compose

import (
	"errors"
	"path"
	"slices"
	"strings"
)

// environment fills in env: the variables of env_file, and then those of environment, which win.
func (im *importer) environment(s *service) {
	files := below(s.path, "env_file")
	for i, v := range listOf(s.node["env_file"]) {
		im.envFile(s, below(files, string(number(i))), v)
	}
	root := below(s.path, "environment")
	for _, p := range im.pairs(root, s.node["environment"]) {
		im.setEnv(s, p)
	}
	if len(s.env) > 0 {
		s.envFiles = append(s.envFiles, s.env)
	}
	switch len(s.envFiles) {
	case 0:
	case 1:
		s.args["env"] = s.envFiles[0]
	default:
		s.args["env"] = s.envFiles
	}
}

func (im *importer) setEnv(s *service, p pair) {
	if p.name == "" {
		return
	}
	var value node
	var comments []string
	if p.value == nil {
		value = im.fromShell(s, p)
	} else {
		t := im.hidden(s, p.name, im.hosts(p.name, *p.value), im.place(p.path))
		im.addresses(s, p.name, t, p.path)
		if u := im.vars.only(t); u != nil && u.v.secret == nil && secretive(p.name) && u.v.has {
			if known, ok := im.vars.resolve(u.v.value); ok && known == "" {
				comments = append(comments, "Once you need it: secret(\""+im.stack()+"-"+
					strings.ToLower(strings.ReplaceAll(p.name, "_", "-"))+"\", external = True)")
			}
		}
		value = t
	}
	entry := part{key: text(p.name), value: value, at: im.place(p.path), comments: comments}
	if i := slices.IndexFunc(s.env, func(x part) bool { return x.key == entry.key }); i >= 0 {
		s.env[i] = entry
		return
	}
	s.env = append(s.env, entry)
}

// fromShell returns the param for a name without a value, for which Compose reads the shell's variable.
func (im *importer) fromShell(s *service, p pair) text {
	v := im.vars.named(p.name, im.place(p.path))
	if known, ok := im.vars.values[p.name]; ok {
		v.value, v.has = text(known), true
		if secretive(p.name) {
			im.hide(v)
		}
	} else if !v.has && v.ident == "" {
		v.has, v.none = true, true
	}
	if !slices.Contains(v.users, s.name) {
		v.users = append(v.users, s.name)
	}
	t, err := im.vars.add(use{v: v})
	if err != nil {
		im.problem(p.path, "%v", err)
	}
	return t
}

// envFile adds the variables of a file. The playbook has them itself, as it must not contain a file with secrets.
func (im *importer) envFile(s *service, at []string, v any) {
	file, required, raw := scalar(v), true, false
	if m, ok := v.(map[string]any); ok {
		file = scalar(m["path"])
		required = m["required"] != false && m["required"] != text("false")
		raw = m["format"] == text("raw")
	}
	name := im.fixed(at, file)
	found := im.open(name)
	switch {
	case found == nil && !required:
		return
	case found != nil && found.TooLarge != nil && im.options.Deploy:
		im.problem(at, "%v", found.TooLarge)
		return
	case found != nil && found.TooLarge != nil:
		im.todo(at, "%v", found.TooLarge)
		return
	case found == nil || found.Dir:
		im.missing(at, name, "add its variables to env")
		return
	}
	verbatim, _ := im.isVerbatim(at)
	key := envFileKey{name, verbatim}
	if o := im.envFiles[key]; o != nil {
		s.envFiles = append(s.envFiles, word(o.ident))
		return
	}
	values, err := readEnv(string(found.Files[0].Content), raw)
	if err != nil {
		im.problem(at, "%s: %v", name, err)
		return
	}
	shared := 0
	for _, other := range im.services {
		for _, v := range listOf(other.node["env_file"]) {
			if m, ok := v.(map[string]any); ok {
				v = m["path"]
			}
			if scalar(v) == file {
				shared++
			}
		}
	}
	common := &service{name: s.name, path: s.path}
	into := s
	if shared > 1 {
		into = common
	}
	for _, x := range values {
		var value text
		if v := im.vars.byName[x[0]]; v != nil && im.vars.values[x[0]] == x[1] {
			x[1], raw = "${"+x[0]+"}", false // the file is .env, whose variables are params
		}
		if value = text(x[1]); !raw {
			if value, err = im.readString(x[1], at); err != nil {
				im.problem(at, "%s: %s: %v", name, x[0], err)
				continue
			}
			im.vars.settle()
			for _, u := range im.vars.used(value) {
				if secretive(u.v.name) || secretive(x[0]) {
					im.hide(u.v)
				}
			}
		}
		im.setEnv(into, pair{name: x[0], value: &value, path: at})
	}
	if shared > 1 && len(common.env) > 0 {
		o := &object{ident: im.names.pick(envName(name), "env"), value: common.env, at: im.place(at),
			comments: []string{"From " + name + "."}}
		im.envFiles[key] = o
		im.made = append(im.made, o)
		s.envFiles = append(s.envFiles, word(o.ident))
	}
}

// envFileKey identifies the variables of a file that services share. They depend on how a service treats templates.
type envFileKey struct {
	name     string
	verbatim bool
}

// envName returns a name for the variables in a file, such as production_env for .env.production.
func envName(file string) string {
	var words []string
	separates := func(r rune) bool { return strings.ContainsRune(".-_", r) }
	for _, w := range strings.FieldsFunc(path.Base(file), separates) {
		if w != "env" {
			words = append(words, w)
		}
	}
	if len(words) == 0 {
		words = []string{"shared"}
	}
	return strings.Join(words, "_") + "_env"
}

// readEnv reads the lines NAME=VALUE of a file. Variables in single quotes stay as they are.
func readEnv(s string, raw bool) (all [][2]string, err error) {
	lines := strings.Split(strings.ReplaceAll(s, "\r\n", "\n"), "\n")
	for i := 0; i < len(lines); i++ {
		line := strings.TrimSpace(lines[i])
		if line == "" || line[0] == '#' {
			continue
		}
		name, value, found := strings.Cut(strings.TrimPrefix(line, "export "), "=")
		if name = strings.TrimSpace(name); !found || name == "" {
			continue // only a name: the shell's variable
		}
		value = strings.TrimSpace(value)
		if raw {
			all = append(all, [2]string{name, value})
			continue
		}
		if value != "" && (value[0] == '"' || value[0] == '\'') {
			mark, rest := value[:1], value[1:]
			end := closingQuote(rest, mark[0])
			for ; end < 0 && i+1 < len(lines); end = closingQuote(rest, mark[0]) {
				i++
				rest += "\n" + lines[i]
			}
			if end < 0 {
				return nil, errors.New(name + ": a quote is not closed")
			}
			value = rest[:end]
			if mark == "'" {
				value = strings.ReplaceAll(value, "$", "$$")
			} else {
				value = strings.NewReplacer(`\n`, "\n", `\"`, `"`, `\\`, `\`, `\$`, "$$").Replace(value)
			}
		} else if value, _, _ = strings.Cut(value, " #"); strings.HasPrefix(value, "#") {
			value = ""
		}
		all = append(all, [2]string{name, strings.TrimSpace(value)})
	}
	return all, nil
}

func closingQuote(s string, mark byte) int {
	for i := 0; i < len(s); i++ {
		switch {
		case s[i] == '\\' && mark == '"':
			i++
		case s[i] == mark:
			return i
		}
	}
	return -1
}
