package compose

import (
	"slices"
	"strings"
)

// This file decides which variables of a project are secrets.

// hideUses makes a variable a secret if one of its uses suggests that. It returns the uses that don't get the secret.
func (im *importer) hideUses(v *variable, uses []*use) (others []*use) {
	sites := sitesOf(uses)
	// A secret has to exist. So a variable that isn't set only becomes one if somebody is going to create it, or if the
	// cluster still has its value.
	getsValue := !im.project.Run || im.steps.clusterHasSecret(v.name, sites)
	canHide := func(u *use) bool {
		if !mayHoldSecret(u.path) {
			return false
		}
		if u.from.Unset != "" && u.from.Value == "" {
			return getsValue || u.from.Failure != "" // a required one without a value makes the release fail
		}
		return !isPlainValue(u.from.Value)
	}
	if !slices.ContainsFunc(uses, func(u *use) bool { return canHide(u) && im.suggestsSecret(u) }) {
		return uses
	}
	byValue := map[string]*variable{} // uses with different defaults get different secrets
	for _, u := range uses {
		isSwitch := u.from.isAlternative() && !u.isSecretive() // such as ${PASSWORD:+--auth}
		if !canHide(u) || isSwitch {
			others = append(others, u)
			continue
		}
		if byValue[u.from.Value] == nil {
			byValue[u.from.Value] = im.addSecretForUse(v, u, sites)
		}
		u.v = byValue[u.from.Value]
		im.markNested(u.from)
	}
	return others
}

// sitesOf returns the environment variables that some uses are in.
func sitesOf(uses []*use) (sites []SecretSite) {
	for _, u := range uses {
		if u.key != "" {
			sites = append(sites, SecretSite{Service: ServiceName(u.path[1]), Key: u.key})
		}
	}
	return sites
}

// suggestsSecret reports whether the name, the place or the value of a use is typical of a secret.
func (im *importer) suggestsSecret(u *use) bool {
	if u.isSecretive() || im.vars.derived[u.v.name] {
		return true
	}
	if u.isWhole && isSecretName(u.key) && !u.from.isAlternative() {
		return true // such as DB_PASSWORD: ${X}
	}
	return credentials.MatchString(u.from.Value)
}

// addSecretForUse adds the secret with the value that v has in a use, and returns a variable that stands for it. The
// first such secret also becomes v's.
func (im *importer) addSecretForUse(v *variable, u *use, sites []SecretSite) *variable {
	// Unset may name a nested variable: ${PASSWORD:-x${SALT}} without either is "x" under Compose. With Run, that value
	// is final. Otherwise, SALT may still be set later, so the value is unknown.
	known := u.from.Unset == ""
	if im.project.Run && u.from.Value != "" {
		known = true // only a variable in its word isn't set, and that is empty
	}
	s := &secret{value: u.from.Value, known: known, at: im.place(u.path), origin: SecretOrigin{Sites: sites}}
	if known { // this warns of that variable, if there is one
		im.recordSubstitution(Substituted{Use: Use{Unset: u.from.Unset}, Place: s.at})
	}
	if !u.from.isAlternative() { // otherwise the secret has the word's value, not the variable's
		s.variable = v.name
	}
	im.addSecret(s, "", v.name)
	if v.secret == nil {
		v.secret = s
		v.value = text(s.value)
		v.hasDefault = known
	}
	return &variable{name: v.name, secret: s, value: text(s.value), hasDefault: known}
}

// secretVariable returns a text that stands for a variable of the project, if that is a secret.
func (im *importer) secretVariable(name string, sites []SecretSite, at Place) (text, bool) {
	if t, ok := im.secrets.ofVariable[name]; ok {
		return t, true
	}
	value, set := im.vars.values[name]
	var s *secret
	switch v := im.vars.byName[name]; {
	case v != nil && v.secret != nil && v.secret.value == value: // a default, as in ${NAME:-word}, doesn't count
		s = v.secret
	case im.needsSecret(name, sites):
		s = &secret{value: value, known: set, variable: name, at: at, origin: SecretOrigin{Sites: sites}}
		im.addSecret(s, "", name)
		im.vars.substituted[name] = true // so that it isn't also a param, and Playbook.Variables lists it
	default:
		return "", false
	}
	im.secrets.ofVariable[name] = im.secretText(s)
	return im.secrets.ofVariable[name], true
}

// needsSecret reports whether a variable of the project is a secret, judging by its name and value alone.
func (im *importer) needsSecret(name string, sites []SecretSite) bool {
	value, isSet := im.vars.values[name]
	if !isSet {
		return isSecretName(name) && im.ownsSecrets() && im.steps.clusterHasSecret(name, sites)
	}
	if isPlainValue(value) {
		return false
	}
	return im.vars.isSecretive(name) || credentials.MatchString(value)
}

// isSecretive is like isSecretName, and includes the variables that a file has built from secretive ones.
func (vs *variables) isSecretive(name string) bool { return isSecretName(name) || vs.derived[name] }

// derive adds the entries of an env file to into whose values are built from a secret, as in DSN=user:${PASSWORD}.
func (vs *variables) derive(all []Substituted, into map[string]bool) {
	for _, u := range all {
		if u.Entry == "" || isPlainValue(u.Value) || u.isAlternative() {
			continue
		}
		if strings.ContainsFunc(u.Value, IsUse) {
			continue // the entry has got a reference to the secret, not its value
		}
		if vs.isSecretive(u.Name) || into[u.Name] {
			into[u.Entry] = true
		}
	}
}
