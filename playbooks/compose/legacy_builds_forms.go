// Legacy: values and commands as builds before 0.1.0 (5521930) wrote them. See legacy_builds.go.

package compose

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/internal/lazyregexp"
)

func (l *legacy) commandWords(at []string, words []any) []text {
	all := l.importer.commandWords(at, words)
	if s := l.serviceAt(at); l.earlyService(s.nameInStack) != nil {
		return l.earlyWords(s, all)
	}
	return all
}

func (l *legacy) splitValues(at []string, line text, composeWords []string) []text {
	words := wordsWithUses(line)
	if len(words) > 0 && l.keepsEarly(l.serviceAt(at), at, "the values of variables aren't split into words") {
		return words
	}
	return l.importer.splitValues(at, line, composeWords)
}

func (l *legacy) envValue(site envSite, p pair, value text) text {
	// Services with the same env_file share its dict, so one early service among them decides for all.
	if slices.ContainsFunc(site.services, func(name string) bool { return l.earlyService(name) != nil }) {
		value = l.earlyHosts(site.key, value)
	}
	value = l.importer.envValue(site, p, value)
	return l.revealPasswords(l.serviceAt(p.path), value)
}

// ownEnvironment adds the variables through which the service's commands get their secrets.
func (l *legacy) ownEnvironment(s *service, own []pair) dict {
	return l.importer.ownEnvironment(s, append(l.shellEnv[s], own...))
}

func (l *legacy) secretFromShell(s *service, p pair) (text, bool) {
	value, isSecret := l.importer.secretFromShell(s, p)
	return l.revealPasswords(s, value), isSecret
}

// earlyHosts replaces the other names of services in a text with their names in the stack. key is the variable whose
// value t is, or "".
func (l *legacy) earlyHosts(key string, t text) text {
	for _, c := range l.claimed {
		if c.name == c.of.nameInStack || lastKey(c.at) == "hostname" {
			continue // early builds left these names as they were
		}
		if !strings.Contains(strings.ToLower(string(t)), c.name) {
			continue
		}
		if strings.EqualFold(string(t), c.name) && hostVariable.MatchString(key) {
			return text(c.of.nameInStack)
		}
		// Like asHost, this matches the name in a URL or before a port. The groups are the text around it.
		name := regexp.QuoteMeta(c.name)
		host := regexp.MustCompile(`(?i)(://|@)` + name + `($|[:/?,\s"'])|(^|[\s,="'])` + name + `(:[0-9]{2,5}\b)`)
		t = text(host.ReplaceAllString(string(t), "${1}${3}"+c.of.nameInStack+"${2}${4}"))
	}
	return t
}

// revealPasswords writes out the passwords that early builds didn't recognize, and that the deployed service shows
// already.
func (l *legacy) revealPasswords(s *service, t text) (out text) {
	task := l.earlyService(s.nameInStack).GetTask()
	if task == nil {
		return t
	}
	deployed := strings.Join(slices.AppendSeq(api.CommandWords(task), maps.Values(task.Env)), "\x00")
	for _, r := range string(t) {
		x := l.secretOf(text(r))
		hasValue := x != nil && !x.external && x.value != ""
		isShown := hasValue && strings.Contains(deployed, x.value)
		if isShown && l.keepsEarly(s, s.path, x.name+" is NOT a secret, so plans and releases show its value") {
			out += text(x.value)
		} else {
			out += text(r)
		}
	}
	return out
}

// secretOf returns the secret that a text consists of, or nil.
func (l *legacy) secretOf(t text) *secret {
	if u := l.vars.only(t); u != nil {
		return u.v.secret
	}
	return nil
}

// earlyWords returns a command in which a shell takes the secrets from the environment.
func (l *legacy) earlyWords(s *service, words []text) []text {
	for i, w := range words {
		words[i] = l.revealPasswords(s, l.earlyHosts("", l.replaceAddresses("", w)))
	}
	hasSecret := func(t text) bool {
		return slices.ContainsFunc(l.vars.used(t), func(u use) bool { return u.v.secret != nil })
	}
	isScript := len(words) == 3 && (words[1] == "-c" || words[1] == "-ec")
	switch {
	case !slices.ContainsFunc(words, hasSecret):
		return words
	case isScript && !hasSecret(words[0]):
		// The caller has checked that the service is early, so here and below, keepsEarly only makes the note.
		l.keepsEarly(s, s.path, "a script gets its secrets as variables, which don't work in single quotes")
		return []text{words[0], words[1], l.forShell(s, words[2])}
	}
	l.keepsEarly(s, s.path, "a command with secrets runs through sh, so the image's entrypoint may leave it as root")
	line := text("exec")
	for _, w := range words {
		line += " " + l.shellWord(s, w)
	}
	return []text{"sh", "-c", line}
}

var continuesName = lazyregexp.New(`^\w`)

// forShell returns a script with $NAME instead of secrets.
func (l *legacy) forShell(s *service, t text) text {
	out := ""
	for i, r := range string(t) {
		switch x := l.secretOf(text(r)); {
		case x != nil && continuesName.MatchString(string(t[i+len(string(r)):])):
			out += "${" + l.variableWith(s, x) + "}"
		case x != nil:
			out += "$" + l.variableWith(s, x)
		default:
			out += string(r)
		}
	}
	return text(out)
}

var doubleQuoteEscaper = strings.NewReplacer(`"`, `\"`, `\`, `\\`, `$`, `\$`, "`", "\\`")

// shellWord is like forShell for a single word, which it quotes if the shell would change it.
func (l *legacy) shellWord(s *service, t text) text {
	out := l.forShell(s, text(doubleQuoteEscaper.Replace(string(t))))
	if out == "" || strings.ContainsAny(string(out), " \t\n$&|;<>()*?[]#~'\"\\`!{}") {
		return `"` + out + `"`
	}
	return out
}

// variableWith returns the variable in which a service gets a secret, and adds one if there is none.
func (l *legacy) variableWith(s *service, x *secret) string {
	for _, p := range l.environmentOf(s) {
		if p.value == nil {
			continue
		}
		isWrittenOut := x.literal && isSecretName(p.name) && *p.value == text(x.value)
		if l.secretOf(*p.value) == x || isWrittenOut {
			return p.name
		}
	}
	name := strings.ToUpper(x.ident)
	value := l.secretText(x)
	l.shellEnv[s] = append(l.shellEnv[s], pair{name: name, value: &value, path: s.path})
	return name
}
