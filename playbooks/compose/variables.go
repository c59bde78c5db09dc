package compose

import (
	"cmp"
	"slices"
	"strings"
)

// text is a string of a Compose file in which each use of a variable is one rune: firstUse + its index in
// variables.uses.
type text string

// variable is a variable of a Compose file, which becomes a param or a secret.
type variable struct {
	name    string
	at      Place
	ident   string // its name in the playbook
	task    bool   // it is a template of Docker Swarm, and its name an attribute of orch's task
	kind    string // "" | int | float | size | duration | path: how the playbook uses its value
	value   text   // its default, if has; it has no uses
	has     bool
	none    bool    // its default is None
	settled bool    // its default has been chosen
	asText  bool    // a use needs its value as it is written
	secret  *secret // if it is one
	users   []string
	printed bool // the playbook uses it
}

// isText reports whether the variable's param is a string.
func (v *variable) isText() bool { return v.kind != "int" && v.kind != "float" }

// usedBy records that a service uses the variable. Services are read one after the other.
func (v *variable) usedBy(service string) {
	if n := len(v.users); n == 0 || v.users[n-1] != service && !slices.Contains(v.users[:min(n, 8)], service) {
		v.users = append(v.users, service)
	}
}

// use is a variable in a text.
type use struct {
	v           *variable
	from        Use      // zero: the importer has made it
	path        []string // of its string
	key         string   // in environment, the name in whose value it is
	isWhole     bool     // it is all of that value
	fallback    string   // stands for it if the variable is empty
	alternative string   // stands for it unless the variable is empty
	substituted bool     // from.Value stands for it
	isSplit     bool     // it is in a line that is split into words, which takes care of its newlines
	newlines    string   // follow it in the playbook; see secrets_newline.go
}

// isSecretive reports whether the name of the variable, or of one in its word, says that it holds a secret.
func (u use) isSecretive() bool {
	return secretive(u.v.name) && !u.isAlternative() || slices.ContainsFunc(strings.Fields(u.from.Nested), secretive)
}

func (u use) isAlternative() bool { return strings.HasSuffix(u.from.Op, "+") }

// variables are those of a project.
type variables struct {
	uses    []use
	all     []*variable // in the order of their first use
	byName  map[string]*variable
	values  map[string]string // from .env
	fixed   map[string]bool   // names of those whose value is written into the playbook somewhere
	pinned  map[string]bool   // names of those that must not become params
	derived map[string]bool   // names of those that .env has built from secrets
	unset   []Substituted     // the uses that are empty because they aren't set
	kept    []string          // fields of the templates that are meant for programs
}

func (vs *variables) named(name string, at Place) *variable {
	if v := vs.byName[name]; v != nil {
		return v
	}
	v := &variable{name: name, at: at}
	vs.byName[name] = v
	vs.all = append(vs.all, v)
	return v
}

// use is useAt for the project as a whole.
func (im *importer) use(u use) text { return im.useAt(nil, u) }

// useAt returns the text that stands for a new use. If there are too many, it reports that at path.
func (im *importer) useAt(path []string, u use) text {
	if len(im.vars.uses) == MaxUses {
		im.problem(path, "the project uses variables and secrets more than %d times", MaxUses)
		return ""
	}
	im.vars.uses = append(im.vars.uses, u)
	return text(UseRune(len(im.vars.uses) - 1))
}

// readString returns the string of the project at a path as a text.
func (im *importer) readString(s string, path []string) text {
	if !strings.ContainsFunc(s, IsUse) {
		return im.fillTemplates(s, path)
	}
	var out, literal strings.Builder
	for i, r := range s {
		if IsUse(r) && UseIndex(r) >= len(im.project.Uses) {
			im.problem(path, "the text contains characters for private use")
			return ""
		} else if !IsUse(r) {
			literal.WriteRune(r)
			continue
		}
		from := im.project.Uses[UseIndex(r)]
		if strings.Contains(from.Value, "{{") && swarmField.MatchString(from.Value) {
			literal.WriteString(from.Value)
			im.substituted(Substituted{Use: from, Place: im.place(path)})
			continue
		}
		u := use{v: im.vars.named(from.Name, im.place(path)), from: from, path: path}
		if len(path) > 1 && path[0] == "services" {
			u.v.usedBy(path[1])
		}
		if len(path) == 4 && path[0] == "services" && path[2] == "environment" {
			start := 0
			if u.key = path[3]; strings.Trim(u.key, "0123456789") == "" { // an element of a list
				u.key, _, _ = strings.Cut(s, "=")
				start = len(u.key) + 1
			}
			u.isWhole = i == start && i+len(string(r)) == len(s)
		}
		out.WriteString(string(im.fillTemplates(literal.String(), path) + im.use(u)))
		literal.Reset()
	}
	return text(out.String()) + im.fillTemplates(literal.String(), path)
}

// fixed returns a text with the values of its variables, for what can't be a param.
func (im *importer) fixed(path []string, v any) string {
	t := scalar(v)
	s, known := im.vars.resolve(t)
	for _, u := range im.vars.used(t) {
		switch {
		case !known && !u.v.has:
			im.problem(path, "%s needs the value of %s: set it in .env, or by --env-file", shown(path), u.v.name)
			return s
		case u.v.secret == nil:
			u.from.Name, u.from.Value = u.v.name, u.value()
			im.substituted(Substituted{Use: u.from, Place: im.place(path)})
		}
	}
	return s
}

// value returns what a use stands for with the default of its variable.
func (u use) value() string {
	switch {
	case u.substituted:
		return u.from.Value
	case u.v.value == "":
		return u.fallback
	}
	return cmp.Or(u.alternative, string(u.v.value))
}

// used returns the uses in t.
func (vs *variables) used(t text) (all []use) {
	for _, r := range string(t) {
		if IsUse(r) {
			all = append(all, vs.uses[UseIndex(r)])
		}
	}
	return all
}

// only returns the use that is all of t, or nil.
func (vs *variables) only(t text) *use {
	if r := []rune(string(t)); len(r) == 1 && IsUse(r[0]) {
		return &vs.uses[UseIndex(r[0])]
	}
	return nil
}

// replace returns t with a string for each use.
func (vs *variables) replace(t text, with func(u use, own string) string) string {
	if !strings.ContainsFunc(string(t), IsUse) {
		return string(t)
	}
	var out strings.Builder
	for _, r := range string(t) {
		if IsUse(r) {
			out.WriteString(with(vs.uses[UseIndex(r)], string(r)))
		} else {
			out.WriteRune(r)
		}
	}
	return out.String()
}

// source returns t as the Compose file has it.
func (vs *variables) source(t text) string {
	return vs.replace(t, func(u use, _ string) string { return cmp.Or(u.from.Source, "${"+u.v.name+"}") })
}

// resolve returns t with the defaults of its variables. ok means that all have one.
func (vs *variables) resolve(t text) (s string, ok bool) {
	ok = true
	s = vs.replace(t, func(u use, _ string) string {
		ok = ok && (u.v.has || u.fallback != "")
		return u.value()
	})
	return s, ok
}

// valueOf returns a scalar with the current values of its variables. One that has none is empty.
func (im *importer) valueOf(v any) string {
	s, _ := im.vars.resolve(scalar(v))
	return s
}
