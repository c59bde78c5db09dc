package compose

import (
	"slices"
	"strings"

	"orch/internal/lazyregexp"
)

// This file finds the passwords, tokens and keys of a project.

// secretWords are the words in the name of a variable whose value is a secret.
var secretWords = []string{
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

// boundary matches what separates the words of a name, also in camelCase.
var boundary = lazyregexp.New(`[^A-Za-z0-9]+|([a-z0-9])([A-Z])`)

// isSecretName reports whether a variable of this name holds a secret.
func isSecretName(name string) bool {
	words := strings.Split(strings.ToUpper(boundary.ReplaceAllString(name, "${1}_${2}")), "_")
	isWorkingDirectory := words[0] == "PWD" // unlike MYSQL_PWD
	// A name such as _APP_KEY is left out, as a secret would restart the services that are deployed with one.
	if strings.HasPrefix(name, "_") || isWorkingDirectory {
		return false
	}
	has := func(all []string) bool {
		return slices.ContainsFunc(words, func(w string) bool { return slices.Contains(all, w) })
	}
	return has(secretWords) && !has(harmless)
}

// isPlainValue reports whether a value can't be a secret: a switch, a number of few digits, or a path.
func isPlainValue(s string) bool {
	switch strings.ToLower(s) {
	case "", "true", "false", "yes", "no", "on", "off", "none", "null":
		return true
	}
	if strings.HasPrefix(s, "/") {
		return !looksRandom(s)
	}
	const maxDigits = 3 // more may be a PIN
	return len(s) <= maxDigits && isDigits(s)
}

// looksRandom tells base64, which may start with a slash, from a path.
func looksRandom(s string) bool {
	if strings.ContainsAny(s, "+=") {
		return true
	}
	hasUpperCase := s != strings.ToLower(s)
	return hasUpperCase && strings.ContainsAny(s, "0123456789") && !strings.Contains(s, ".")
}

// credentials matches the password in a URL.
var credentials = lazyregexp.New(`(://[^/@:\s]*:)([^/@\s]+)(@)`)

// mayHoldSecret reports whether the string at a path can have a secret's value in a playbook.
func mayHoldSecret(path []string) bool {
	if len(path) < 3 {
		return false
	}
	if path[0] == "configs" {
		return true
	}
	switch path[2] {
	case "environment", "command", "entrypoint":
		return true
	case "healthcheck":
		return len(path) > 3 && path[3] == "test"
	}
	return false
}

// findLiterals makes secrets of the passwords that are written into the services' environment, so that the commands
// and URLs that repeat them can use those.
func (im *importer) findLiterals() {
	for _, s := range im.services {
		for _, p := range im.environmentOf(s) {
			if p.value != nil && im.isLiteralSecret(p.name, *p.value) {
				im.literalSecretAt(s.site(p.name), p.name, string(*p.value), im.place(p.path))
			}
		}
	}
}

// isLiteralSecret reports whether an environment variable has a password that is written out.
func (im *importer) isLiteralSecret(name string, value text) bool {
	return len(im.vars.used(value)) == 0 && isSecretName(name) && !isPlainValue(string(value))
}

// hideKnownPasswords returns a part of a command with secrets instead of passwords that are written out, as in a health
// check. Values that might be ordinary words stay.
func (im *importer) hideKnownPasswords(t text) text {
	var out text
	copied := 0 // out stands for t[:copied]
	for i := 0; i+minSearchedLength <= len(t); {
		s := im.longestSecretAt(string(t[i:]))
		if s == nil {
			i++
			continue
		}
		out += t[copied:i] + im.secretText(s)
		i += len(s.value)
		copied = i
	}
	return out + t[copied:]
}

// longestSecretAt returns the secret with the longest value that rest starts with, or nil.
func (im *importer) longestSecretAt(rest string) (longest *secret) {
	for _, s := range im.secrets.byStart[rest[:minSearchedLength]] {
		isLonger := longest == nil || len(s.value) > len(longest.value)
		if isLonger && strings.HasPrefix(rest, s.value) {
			longest = s
		}
	}
	return longest
}

// minSearchedLength is the length of the shortest password that is looked for in other texts.
const minSearchedLength = 6

// hidePasswords returns the value of an environment variable, with secrets instead of what must not be in a playbook.
func (im *importer) hidePasswords(at envSite, value text, place Place) text {
	if im.isLiteralSecret(at.key, value) {
		return im.secretText(im.literalSecretAt(at, at.key, string(value), place))
	}
	if !strings.Contains(string(value), "://") {
		return value
	}
	return text(credentials.ReplaceAllStringFunc(string(value), func(found string) string {
		m := credentials.FindStringSubmatch(found)
		before := m[1]
		password := m[2]
		after := m[3]
		if len(im.vars.used(text(password))) > 0 {
			return found // hideUses has decided about its variables
		}
		s := im.literalSecretAt(at, at.key+"_password", password, place)
		return before + string(im.secretText(s)) + after
	}))
}
