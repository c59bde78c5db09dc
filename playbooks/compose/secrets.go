package compose

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"regexp"
	"strings"
)

// secret is a secret() of the playbook.
type secret struct {
	name     string // in the stack, or in the cluster if it is external
	ident    string
	external bool
	value    string
	known    bool
	file     string
	variable string // that has the value
	origin   SecretOrigin
	path     text // of its file in tasks; "": the default
	mode     node
	at       Place
	literal  bool // its value is written where it is used
	used     bool // as a file
	printed  bool // the playbook uses it
}

// secrets are those of a playbook.
type secrets struct {
	all        []*secret
	names      map[string]bool
	declared   map[string]*secret   // by their names in the project
	literals   map[literal]*secret  // so that each is declared once
	ofVariable map[string]text      // for variables that aren't written as ${NAME} in a Compose file
	byStart    map[string][]*secret // those that concealed looks for, by the start of their values
}

type literal struct{ scope, name, value string }

func newSecrets() secrets {
	return secrets{
		names: map[string]bool{}, declared: map[string]*secret{}, literals: map[literal]*secret{},
		byStart: map[string][]*secret{}, ofVariable: map[string]text{},
	}
}

// envSite is a variable in the environment of services. scope is what has its value: the service, or a file.
type envSite struct {
	scope, key string
	services   []string
}

func (s *service) site(key string) envSite { return envSite{s.as, key, []string{s.as}} }

func (at envSite) sites() (all []SecretSite) {
	for _, service := range at.services {
		all = append(all, SecretSite{Service: service, Key: at.key})
	}
	return all
}

// ownsSecrets reports whether secrets belong to the stack. That needs a command that reads the project whenever it
// deploys it, and sends their values along. Otherwise they are external, and somebody has to create them.
func (im *importer) ownsSecrets() bool {
	return im.project.Run || im.options.OwnSecrets || im.options.Module && im.options.Deploy
}

// addSecret names a secret after what has its value, and nothing else: so it can't pass to another service when the
// project changes. scope is "" for a variable or a secret of the project.
func (im *importer) addSecret(s *secret, scope, name string) {
	s.ident = im.names.pick(name, "secret")
	s.origin.Name, s.origin.Literal = im.externalName("", name), s.literal
	switch {
	case s.external:
	case im.ownsSecrets():
		s.name = im.unique(im.secretName(scope, name), s.at)
		im.keepFormer(s)
	default:
		s.name, s.external = im.unique(im.externalName(scope, name), s.at), true
	}
	im.secrets.all = append(im.secrets.all, s)
	if s.known && s.file == "" && len(s.value) >= minConcealed && strings.ContainsAny(s.value, "0123456789") {
		start := s.value[:minConcealed]
		im.secrets.byStart[start] = append(im.secrets.byStart[start], s)
	}
}

var (
	invalid       = regexp.MustCompile(`[^a-z0-9]+`)
	invalidInName = regexp.MustCompile(`^[^A-Za-z0-9]+|[^A-Za-z0-9._-]+`)
)

// externalName returns a name with the stack in it, as such names are those of the cluster.
func (im *importer) externalName(scope, name string) string {
	id := strings.Trim(invalid.ReplaceAllString(strings.ToLower(scope+"-"+name), "-"), "-")
	return fitted(StackName(cmp.Or(im.options.Name, im.project.FormerName, im.project.Name))+"-"+id, "")
}

// secretName returns a name in the stack, such as DB_PASSWORD or web.API_KEY. A playbook may read several projects.
func (im *importer) secretName(scope, name string) string {
	if scope != "" {
		name = scope + "." + name
	}
	if im.options.Module {
		name = im.stack() + "." + name
	}
	if valid := invalidInName.ReplaceAllString(name, ""); valid != name {
		return fitted(valid, name)
	}
	return fitted(name, "")
}

// fitted returns a name that isn't too long. It ends with a hash of distinction, unless that is empty.
func fitted(name, distinction string) string {
	const longest = 63
	if distinction == "" && len(name) <= longest {
		return name
	}
	hash := fmt.Sprintf("%x", sha256.Sum256([]byte(name+" "+distinction)))[:6]
	return strings.TrimPrefix(name[:min(len(name), longest-len(hash)-1)]+"-"+hash, "-")
}

// unique returns a name that no other secret has. Two have the same one if, say, a variable has two defaults.
func (im *importer) unique(name string, at Place) string {
	for base, i := name, 2; im.secrets.names[name]; i++ {
		name = fitted(base, fmt.Sprint(i, at.Line))
	}
	im.secrets.names[name] = true
	return name
}

// secret returns a secret whose value the project doesn't have.
func (im *importer) secret(name string, at Place) *secret {
	s := &secret{at: at, external: true, name: im.unique(im.externalName("", name), at)}
	im.addSecret(s, "", name)
	return s
}

// literal returns the secret for a value that is written in the project. name says what it is for.
func (im *importer) literal(name, value string, at Place) *secret {
	return im.literalAt(envSite{}, name, value, at)
}

// literalAt is literal for a part of an environment. Where somebody has to create the secrets, equal values share one.
func (im *importer) literalAt(where envSite, name, value string, at Place) *secret {
	key := literal{value: value}
	if im.ownsSecrets() {
		key.scope, key.name = where.scope, name
	}
	s := im.secrets.literals[key]
	if s == nil {
		s = &secret{value: value, known: true, literal: true, at: at, origin: SecretOrigin{Sites: where.sites()}}
		if im.options.Deploy && !im.ownsSecrets() { // a command with one service, after which the stack is named
			where.scope = ""
		}
		im.addSecret(s, where.scope, name)
		im.secrets.literals[key] = s
	}
	return s
}

// secretText returns a text that stands for the secret's value.
func (im *importer) secretText(s *secret) text {
	return im.use(use{v: &variable{name: s.name, secret: s, has: s.known, value: text(s.value)}})
}

// secretCall returns the declaration of a secret, without its path and mode.
func (im *importer) secretCall(s *secret) *call {
	c := fn("secret", text(s.name))
	switch {
	case s.external:
		return c.with("external", word("True"))
	case s.file != "":
		return c.with("from_file", text(s.file))
	}
	return c.with("from_env", text(cmp.Or(s.variable, s.name))) // `orch run` reads the project first
}

func (im *importer) secretStatements() (all []statement) {
	for _, s := range im.secrets.all {
		if !s.printed {
			continue
		}
		c := im.secretCall(s)
		if s.path != "" && s.path != text("/run/secrets/"+s.name) {
			c.with("path", s.path)
		}
		all = append(all, statement{name: s.ident, value: c.with("mode", s.mode), at: s.at, gap: len(all) == 0})
	}
	return all
}

// neededSecrets returns the secrets that the playbook uses.
func (im *importer) neededSecrets() (all []Secret) {
	for _, s := range im.secrets.all {
		if s.printed {
			all = append(all, Secret{
				Name: s.name, Own: !s.external, Value: s.value, File: s.file, Known: s.known, Variable: s.variable,
				Place: s.at, Origin: s.origin,
			})
		}
	}
	return all
}
