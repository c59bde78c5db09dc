package compose

import (
	"cmp"
	"strings"
)

// secret is a secret() of the playbook.
type secret struct {
	name     string // in the stack, or in the cluster if it is external
	ident    string // its variable in the playbook
	external bool
	value    string
	known    bool   // the project has its value, in value or in file
	file     string // the path of the project's file with its value
	variable string // that has the value
	origin   SecretOrigin
	path     text // of its first file in a task; "": no task gets it as a file
	mode     node
	at       Place
	literal  bool // its value is written where it is used
	printed  bool // the playbook uses it
}

// secrets are those of a playbook.
type secrets struct {
	all        []*secret
	names      map[string]bool
	declared   map[string]*secret   // by their names in the project
	literals   map[literal]*secret  // so that each is declared once
	ofVariable map[string]text      // for variables that aren't written as ${NAME} in a Compose file
	byStart    map[string][]*secret // those that hideKnownPasswords looks for, by the start of their values
}

// literal identifies a password that is written out in the project.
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

func (s *service) site(key string) envSite {
	return envSite{s.nameInStack, key, []string{s.nameInStack}}
}

func (at envSite) sites() (all []SecretSite) {
	for _, service := range at.services {
		all = append(all, SecretSite{Service: service, Key: at.key})
	}
	return all
}

// ownsSecrets reports whether secrets belong to the stack. That needs a command that reads the project whenever it
// deploys it, and sends their values along. Otherwise they are external, and somebody has to create them.
func (im *importer) ownsSecrets() bool {
	isDeployedModule := im.options.Module && im.options.Deploy
	return im.project.Run || im.options.OwnSecrets || isDeployedModule
}

// addSecret names a secret after what holds its value, such as web.API_KEY. If names depended on the order of services,
// an edit could give one service's stored value to another. scope is the service or file that has the value, or "" for
// a variable or a secret of the project.
func (im *importer) addSecret(s *secret, scope, name string) {
	s.ident = im.names.pick(name, "secret")
	s.origin.Name = im.externalName("", name)
	s.origin.Literal = s.literal
	if !s.external { // an external secret comes with its name
		if im.ownsSecrets() {
			im.steps.nameOwnSecret(s, scope, name)
		} else {
			s.name = im.uniqueSecretName(im.externalName(scope, name), s.at)
			s.external = true
		}
	}
	im.secrets.all = append(im.secrets.all, s)

	// A password such as "postgres" is also an ordinary word in commands, so only one with a digit is looked for.
	isDistinctive := len(s.value) >= minSearchedLength && strings.ContainsAny(s.value, "0123456789")
	if s.known && s.file == "" && isDistinctive {
		start := s.value[:minSearchedLength]
		im.secrets.byStart[start] = append(im.secrets.byStart[start], s)
	}
}

// externalSecret returns a secret whose value the project doesn't have.
func (im *importer) externalSecret(name string, at Place) *secret {
	s := &secret{at: at, external: true, name: im.uniqueSecretName(im.externalName("", name), at)}
	im.addSecret(s, "", name)
	return s
}

// literalSecret returns the secret for a value that is written in the project. name says what it is for.
func (im *importer) literalSecret(name, value string, at Place) *secret {
	return im.literalSecretAt(envSite{}, name, value, at)
}

// literalSecretAt is literalSecret for a part of an environment. Where somebody has to create the secrets, equal values
// share one.
func (im *importer) literalSecretAt(where envSite, name, value string, at Place) *secret {
	key := literal{value: value}
	if im.ownsSecrets() {
		key.scope, key.name = where.scope, name
	}
	s := im.secrets.literals[key]
	if s == nil {
		s = &secret{value: value, known: true, literal: true, at: at, origin: SecretOrigin{Sites: where.sites()}}
		// A service from flags gives its name to the stack, which an external name already starts with.
		if im.options.Deploy && !im.ownsSecrets() {
			where.scope = ""
		}
		im.addSecret(s, where.scope, name)
		im.secrets.literals[key] = s
	}
	return s
}

// secretText returns a text that stands for the secret's value.
func (im *importer) secretText(s *secret) text {
	return im.use(use{v: &variable{name: s.name, secret: s, hasDefault: s.known, value: text(s.value)}})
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
	// No shell needs this variable, because the command supplies the value from the project.
	return c.with("from_env", text(cmp.Or(s.variable, s.name)))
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

// clusterHasSecret reports whether the cluster has a value for a variable that isn't set here.
func (im *importer) clusterHasSecret(variable string, _ []SecretSite) bool {
	return im.options.Target.declaresOwn(im.secretName("", variable))
}

// SecretOrigin says where a project uses a secret, so that it can be recognized in a cluster under another name.
type SecretOrigin struct {
	Name    string // the name that it would have as an external secret without a scope
	Sites   []SecretSite
	Literal bool // its value is written in the project
}

// SecretSite is where a service has a secret: in the variable Key, or in the file at Path.
type SecretSite struct{ Service, Key, Path string }
