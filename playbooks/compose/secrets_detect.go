package compose

import (
	"regexp"
	"slices"
	"strings"

	"orch/internal/credential"
)

// This file finds the passwords, tokens and keys of a project.

// telling are the words in the name of a variable whose value is a secret.
var telling = []string{
	"PASSWORD", "PASSWD", "PASS", "PASSPHRASE", "PWD", "SECRET", "SECRETS", "TOKEN", "KEY", "APIKEY",
	"CREDENTIALS", "SALT",
}

// harmless are words that say that the value isn't the secret itself, or is public.
var harmless = []string{
	"FILE", "PATH", "DIR", "TTL", "EXPIRY", "EXPIRATION", "LIFETIME", "LENGTH", "SIZE", "ID", "NAME", "URL",
	"ALGORITHM", "ALLOW", "ENABLE", "ENABLED", "DISABLE", "DISABLED", "PUBLIC", "TYPE", "HEADER", "MIN", "MAX",
	"REQUIRED", "POLICY", "RESET", "METHOD", "PREFIX", "TIMEOUT", "USE", "EXPIRES", "VALIDITY", "ISSUER", "COST", "PUB",
	"LOCATION", "DURATION",
}

var boundary = regexp.MustCompile(`[^A-Za-z0-9]+|([a-z0-9])([A-Z])`)

// secretive reports whether a variable of this name holds a secret.
func secretive(name string) bool {
	words := strings.Split(strings.ToUpper(boundary.ReplaceAllString(name, "${1}_${2}")), "_")
	if strings.HasPrefix(name, "_") || len(words) > 0 && words[0] == "PWD" {
		return false
	}
	has := func(all []string) bool {
		return slices.ContainsFunc(words, func(w string) bool { return slices.Contains(all, w) })
	}
	return has(telling) && !has(harmless)
}

// plainValue reports whether a value can't be a secret: a switch, a number of few digits, or a path.
func plainValue(s string) bool {
	switch strings.ToLower(s) {
	case "", "true", "false", "yes", "no", "on", "off", "none", "null":
		return true
	}
	isRandom := strings.ContainsAny(s, "+=") || // as base64 is, which may start with a slash
		!strings.Contains(s, ".") && s != strings.ToLower(s) && strings.ContainsAny(s, "0123456789")
	return strings.HasPrefix(s, "/") && !isRandom || len(s) < 4 && strings.Trim(s, "0123456789") == ""
}

// credentials matches the password in a URL.
var credentials = regexp.MustCompile(`(://[^/@:\s]*:)([^/@\s]+)(@)`)

// mayHoldSecret reports whether the string at a path can have a secret's value in a playbook.
func mayHoldSecret(path []string) bool {
	return len(path) > 2 && (path[0] == "configs" ||
		slices.Contains([]string{"environment", "command", "entrypoint"}, path[2]) ||
		len(path) > 3 && path[2] == "healthcheck" && path[3] == "test")
}

// hideUses makes a variable a secret if one of its uses says that it is one, unless it is off: a secret has to exist.
// It returns the uses that aren't the secret's.
func (im *importer) hideUses(v *variable, uses []*use) (others []*use) {
	var sites []SecretSite
	for _, u := range uses {
		if u.key != "" {
			sites = append(sites, SecretSite{Service: ServiceName(u.path[1]), Key: u.key})
		}
	}
	isKept := !im.project.Run || im.keepsSecret(v.name, sites)
	isHidden := func(u *use) bool {
		if u.from.Unset != "" && u.from.Value == "" {
			return isKept || u.from.Failure != "" // without a value in the cluster, the release fails
		}
		return !plainValue(u.from.Value)
	}
	if !slices.ContainsFunc(uses, func(u *use) bool {
		isNamed := u.isSecretive() || im.vars.derived[v.name] || u.isWhole && secretive(u.key) && !u.isAlternative()
		return mayHoldSecret(u.path) && (isNamed || credentials.MatchString(u.from.Value)) && isHidden(u)
	}) {
		return uses
	}
	byValue := map[string]*variable{} // uses may have different defaults
	for _, u := range uses {
		if !mayHoldSecret(u.path) || !isHidden(u) || u.isAlternative() && !u.isSecretive() {
			others = append(others, u)
			continue
		}
		known := u.from.Unset == "" || u.from.Value != "" && im.project.Run
		if byValue[u.from.Value] == nil {
			s := &secret{value: u.from.Value, known: known, at: im.place(u.path), origin: SecretOrigin{Sites: sites}}
			if known {
				im.substituted(Substituted{Use: Use{Unset: u.from.Unset}, Place: s.at})
			}
			if !u.isAlternative() {
				s.variable = v.name
			}
			im.addSecret(s, "", v.name)
			byValue[u.from.Value] = &variable{name: v.name, secret: s, value: text(s.value), has: known}
			if v.secret == nil {
				v.secret, v.value, v.has = s, text(s.value), known
			}
		}
		u.v = byValue[u.from.Value]
		im.markNested(u.from)
	}
	return others
}

// secretVariable returns a text that stands for a variable of the project, if that is a secret.
func (im *importer) secretVariable(name string, sites []SecretSite, at Place) (text, bool) {
	if t, ok := im.secrets.ofVariable[name]; ok {
		return t, true
	}
	value, set := im.vars.values[name]
	var s *secret
	switch v := im.vars.byName[name]; {
	case v != nil && v.secret != nil && v.secret.value == value:
		s = v.secret
	case set && !plainValue(value) && (im.vars.isSecretive(name) || credentials.MatchString(value)),
		!set && secretive(name) && im.ownsSecrets() && im.keepsSecret(name, sites):
		s = &secret{value: value, known: set, variable: name, at: at, origin: SecretOrigin{Sites: sites}}
		im.addSecret(s, "", name)
		im.vars.fixed[name] = true
	default:
		return "", false
	}
	im.secrets.ofVariable[name] = im.secretText(s)
	return im.secrets.ofVariable[name], true
}

// isSecretive is secretive, and includes the variables that a file has built from secretive ones.
func (vs *variables) isSecretive(name string) bool { return secretive(name) || vs.derived[name] }

// derive records the variables of a file whose values have a secret in them.
func (vs *variables) derive(all []Substituted, into map[string]bool) {
	for _, u := range all {
		if u.Entry != "" && (vs.isSecretive(u.Name) || into[u.Name]) && !plainValue(u.Value) &&
			!strings.HasSuffix(u.Op, "+") && !strings.ContainsFunc(u.Value, IsUse) {
			into[u.Entry] = true
		}
	}
}

// findLiterals makes secrets of the passwords that are written into the services' environment, so that the commands
// and URLs that repeat them can use those.
func (im *importer) findLiterals() {
	for _, s := range im.services {
		for _, p := range im.pairs(below(s.path, "environment"), s.node["environment"]) {
			if v := p.value; v != nil && len(im.vars.used(*v)) == 0 && secretive(p.name) && !plainValue(string(*v)) {
				im.literalAt(s.site(p.name), p.name, string(*p.value), im.place(p.path))
			}
		}
	}
}

// concealed returns a part of a command with secrets instead of passwords that are written out, as in a health check.
// Values that might be ordinary words stay.
func (im *importer) concealed(t text) text {
	var out text
	for start, i := 0, 0; ; i++ {
		if i+minConcealed > len(t) {
			return out + t[start:]
		}
		var longest *secret
		for _, s := range im.secrets.byStart[string(t[i:i+minConcealed])] {
			if strings.HasPrefix(string(t[i:]), s.value) && (longest == nil || len(s.value) > len(longest.value)) {
				longest = s
			}
		}
		if longest != nil {
			out += t[start:i] + im.secretText(longest)
			start = i + len(longest.value)
			i = start - 1
		}
	}
}

// minConcealed is the length of the shortest password that is looked for in other texts.
const minConcealed = 6

// hidden returns the value of an environment variable, with secrets instead of what must not be in a playbook.
func (im *importer) hidden(at envSite, value text, place Place) text {
	if len(im.vars.used(value)) == 0 && secretive(at.key) && !plainValue(string(value)) {
		return im.secretText(im.literalAt(at, at.key, string(value), place))
	} else if !strings.Contains(string(value), "://") {
		return value
	}
	return text(credentials.ReplaceAllStringFunc(string(value), func(url string) string {
		m := credentials.FindStringSubmatch(url)
		password := text(m[2])
		if uses := im.vars.used(password); len(uses) > 0 {
			return url
		}
		return m[1] + string(im.secretText(im.literalAt(at, at.key+"_password", m[2], place))) + m[3]
	}))
}

// noteCredential warns of a credential that stays in the value of an environment variable. Making it a secret would
// restart the services of a file that hasn't changed.
func (im *importer) noteCredential(p pair, value text) {
	if isBuild(p.path) {
		return // the arguments of a build can't have secrets
	}
	visible := im.vars.replace(value, func(u use, _ string) string {
		if u.v.secret != nil {
			return "${SECRET}"
		}
		return u.value()
	})
	if len(credential.Find("", visible)) > 0 {
		im.note(p.path, "%s seems to contain a password or token, which plans show and viewers can read: to make it "+
			"a secret, replace it with a variable such as ${APP_PASSWORD}, and set that in .env or your shell", p.name)
	}
}
