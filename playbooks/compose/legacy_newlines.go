// Legacy: the secrets that 0.1.0 has passed to tasks without their trailing newlines.
//
// A database may have been initialized with such a value, so it never gets them unasked, not even with new tasks. A
// project asks by setting newlinesLabel to the names of the secrets. Nothing tells which release has deployed a secret,
// so this also applies to one whose value gains a newline later.

package compose

import (
	"net/url"
	"strings"
)

func (l *legacy) trailingNewlines(s *secret, recorded url.Values) string {
	newlines := l.importer.trailingNewlines(s, recorded)
	if newlines == "" || recorded.Has(s.name) {
		return newlines
	}
	if l.trimmed == nil {
		l.trimmed = l.trimmedSecrets(recorded)
	}
	names := l.trimmed[s.value]
	if len(names) == 0 {
		return newlines
	}
	l.notes = append(l.notes, Note{Place: s.at, Text: "tasks get " + s.name + " without its trailing " +
		"newline, because stored data may depend on that value: to pass it unchanged, as SSH keys require, " +
		"give a service the label " + newlinesLabel + "=" + strings.Join(names, "&")})
	return ""
}

// trimmedSecrets returns the names of the secrets that may be in use without newlines. They are grouped by value, so
// that a new client of a database gets the same password as the database.
func (l *legacy) trimmedSecrets(recorded url.Values) map[string][]string {
	names := map[string][]string{}
	for _, s := range l.secrets.all {
		if l.mayBeDeployed(s) && !recorded.Has(s.name) {
			names[s.value] = append(names[s.value], s.name)
		}
	}
	return names
}

func (l *legacy) mayBeDeployed(s *secret) bool {
	if deployed := l.target.deployedSecret(s.name); deployed != nil && deployed.External == s.external {
		return true
	}
	if l.target.FormerSecret(s.name, s.origin) != "" {
		return true
	}
	if l.project.Swarm && l.options.Deploy {
		return true // a project that is made from flags has no target that could tell
	}
	// The data of a removed stack may depend on a password, which is a single word, unlike an SSH key.
	hasLeftData := l.target.Stack == nil && len(l.target.Volumes) > 0
	return hasLeftData && len(strings.Fields(s.value)) == 1
}
