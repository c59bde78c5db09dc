package compose

import (
	"cmp"
	"slices"
	"strings"
	"unicode/utf8"
)

// variable is a variable of a Compose file, which becomes a param or a secret.
type variable struct {
	name            string
	at              Place
	ident           string // its name in the playbook
	isTaskAttribute bool   // it is a template of Docker Swarm, and its name an attribute of orch's task
	kind            string // "" | int | float | size | duration | path: how the playbook uses its value
	value           text   // its default, if it has one; it has no uses
	hasDefault      bool
	defaultsToNone  bool     // its default is None
	settled         bool     // its default has been chosen
	asText          bool     // a use needs its value as it is written
	secret          *secret  // if it is one
	users           []string // the services that use it, for the param's documentation
	printed         bool     // the playbook uses it
}

// isText reports whether the variable's param is a string.
func (v *variable) isText() bool { return v.kind != "int" && v.kind != "float" }

// usedBy records that a service uses the variable.
func (v *variable) usedBy(service string) {
	// Searching all users would take quadratic time in a large project. Services are read one after the other, and only
	// the first few are shown by name, so it is enough to look at those and at the last one.
	const maxSearched = 8
	n := len(v.users)
	isLast := n > 0 && v.users[n-1] == service
	if !isLast && !slices.Contains(v.users[:min(n, maxSearched)], service) {
		v.users = append(v.users, service)
	}
}

// isParam reports whether the playbook declares a param for the variable. It is known once the playbook is printed.
func (v *variable) isParam() bool { return v.printed && v.secret == nil && !v.isTaskAttribute }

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
	if isSecretName(u.v.name) && !u.from.isAlternative() {
		return true
	}
	return slices.ContainsFunc(strings.Fields(u.from.Nested), isSecretName)
}

// variables are those of a project.
type variables struct {
	uses           []use
	all            []*variable // in the order of their first use
	byName         map[string]*variable
	values         map[string]string // from .env
	substituted    map[string]bool   // names of those whose value is written into the playbook somewhere
	notParams      map[string]bool   // names of those that must not become params
	derived        map[string]bool   // names of those that .env has built from secrets
	explained      map[string]bool   // names of those whose substitution needs no further note
	unset          []Substituted     // the uses that are empty because they aren't set
	verbatimFields []string          // fields of the templates that are meant for programs
}

// named returns the variable of a name, which it creates at its first use.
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

// readString returns the string of the project at a path as a text. In the project, equal uses share one rune.
// Here each gets its own, because what it becomes depends on its place.
func (im *importer) readString(s string, path []string) text {
	if !strings.ContainsFunc(s, IsUse) {
		return im.fillTemplates(s, path)
	}
	var out, literal strings.Builder
	for i, r := range s {
		if !IsUse(r) {
			literal.WriteRune(r)
			continue
		}
		if UseIndex(r) >= len(im.project.Uses) {
			im.problem(path, "the text contains characters for private use")
			return ""
		}
		from := im.project.Uses[UseIndex(r)]
		if strings.Contains(from.Value, "{{") && swarmField.MatchString(from.Value) {
			// A template in the value of a param wouldn't be filled in.
			literal.WriteString(from.Value)
			im.recordSubstitution(Substituted{Use: from, Place: im.place(path)})
			continue
		}
		u := use{v: im.vars.named(from.Name, im.place(path)), from: from, path: path}
		if len(path) > 1 && path[0] == "services" {
			u.v.usedBy(path[1])
		}
		if len(path) == 4 && serviceKey(path) == "environment" {
			name, value := environmentEntry(lastKey(path), s)
			u.key = name
			isLast := i+utf8.RuneLen(r) == len(s)
			u.isWhole = isLast && value == string(r)
		}
		out.WriteString(string(im.fillTemplates(literal.String(), path) + im.use(u)))
		literal.Reset()
	}
	return text(out.String()) + im.fillTemplates(literal.String(), path)
}

// environmentEntry returns the name and the value of the string s, which is under a key or an index in environment.
func environmentEntry(key, s string) (name, value string) {
	if !isDigits(key) {
		return key, s
	}
	name, value, _ = strings.Cut(s, "=")
	return name, value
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
