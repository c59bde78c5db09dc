// Legacy: values and commands as builds before 0.1.0 (5521930) wrote them. See legacy_builds.go.

package compose

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"orch/engine/api"
)

// earlierHosts replaces the other names of services in a text with their names in the stack. key is the variable whose
// value t is, or "".
func (im *importer) earlierHosts(key string, t text) text {
	for _, c := range im.claimed {
		if c.name == c.of.as || c.at[len(c.at)-1] == "hostname" ||
			!strings.Contains(strings.ToLower(string(t)), c.name) {
			continue
		}
		if strings.EqualFold(string(t), c.name) && hostish.MatchString(key) {
			return text(c.of.as)
		}
		name := regexp.QuoteMeta(c.name)
		host := regexp.MustCompile(`(?i)(://|@)` + name + `($|[:/?,\s"'])|(^|[\s,="'])` + name + `(:[0-9]{2,5}\b)`)
		t = text(host.ReplaceAllString(string(t), "${1}${3}"+c.of.as+"${2}${4}"))
	}
	return t
}

// revealed writes out the passwords that weren't recognized then, and that the deployed service shows already.
func (im *importer) revealed(s *service, t text) (out text) {
	task := im.earlier(s.as).GetTask()
	if task == nil {
		return t
	}
	deployed := strings.Join(slices.AppendSeq(api.CommandWords(task), maps.Values(task.Env)), "\x00")
	for _, r := range string(t) {
		x := im.secretOf(text(r))
		if x != nil && !x.external && x.value != "" && strings.Contains(deployed, x.value) &&
			im.holdsBack(s, s.path, x.name+" is NOT a secret, so plans and releases show its value") {
			out += text(x.value)
		} else {
			out += text(r)
		}
	}
	return out
}

// secretOf returns the secret that a text consists of, or nil.
func (im *importer) secretOf(t text) *secret {
	if u := im.vars.only(t); u != nil {
		return u.v.secret
	}
	return nil
}

// earlierWords returns a command in which a shell takes the secrets from the environment.
func (im *importer) earlierWords(s *service, words []text) []text {
	for i, w := range words {
		words[i] = im.revealed(s, im.earlierHosts("", im.hosts("", w)))
	}
	hasSecret := func(t text) bool {
		return slices.ContainsFunc(im.vars.used(t), func(u use) bool { return u.v.secret != nil })
	}
	switch {
	case !slices.ContainsFunc(words, hasSecret):
		return words
	case len(words) == 3 && (words[1] == "-c" || words[1] == "-ec") && !hasSecret(words[0]):
		im.holdsBack(s, s.path, "a script gets its secrets as variables, which don't work in single quotes")
		return []text{words[0], words[1], im.forShell(s, words[2], false)}
	}
	im.holdsBack(s, s.path, "a command with secrets runs through sh, so the image's entrypoint may leave it as root")
	line := text("exec")
	for _, w := range words {
		line += " " + im.forShell(s, w, true)
	}
	return []text{"sh", "-c", line}
}

var continuesName = regexp.MustCompile(`^\w`)

// forShell returns a script or one of its words with $NAME instead of secrets.
func (im *importer) forShell(s *service, t text, isWord bool) text {
	out := ""
	for i, r := range string(t) {
		switch x := im.secretOf(text(r)); {
		case x != nil && continuesName.MatchString(string(t[i+len(string(r)):])):
			out += "${" + im.variableWith(s, x) + "}"
		case x != nil:
			out += "$" + im.variableWith(s, x)
		case isWord && strings.ContainsRune("\"\\$`", r):
			out += `\` + string(r)
		default:
			out += string(r)
		}
	}
	if isWord && (out == "" || strings.ContainsAny(out, " \t\n$&|;<>()*?[]#~'\"\\`!{}")) {
		out = `"` + out + `"`
	}
	return text(out)
}

// variableWith returns the variable in which a service gets a secret, and adds one if there is none.
func (im *importer) variableWith(s *service, x *secret) string {
	for _, p := range im.pairs(below(s.path, "environment"), s.node["environment"]) {
		if v := p.value; v != nil && (im.secretOf(*v) == x || x.literal && secretive(p.name) && *v == text(x.value)) {
			return p.name
		}
	}
	name, value := strings.ToUpper(x.ident), im.secretText(x)
	s.shellEnv = append(s.shellEnv, pair{name: name, value: &value, path: s.path})
	return name
}

// holdsBackAlias reports whether a name waits for the stack's next change. Only aliases on networks were kept then,
// and only for the first service that claimed them.
func (im *importer) holdsBackAlias(c claim, isFirst bool) bool {
	deployed := im.earlier(c.of.as)
	return im.options.Target.Untouched && deployed != nil && (!isFirst || c.at[len(c.at)-1] != "aliases") &&
		!slices.Contains(deployed.Aliases, c.name)
}

// keepOrderOfAliases sorts the aliases of an untouched stack as they are deployed.
func (im *importer) keepOrderOfAliases() {
	if !im.options.Target.Untouched {
		return
	}
	for _, s := range im.services {
		position := func(p part) int { return slices.Index(im.earlier(s.as).GetAliases(), string(scalar(p.value))) }
		slices.SortStableFunc(s.lists["aliases"], func(a, b part) int { return position(a) - position(b) })
	}
}

// holdsBackRestart reports whether a service without a restart policy keeps the earlier default.
func (im *importer) holdsBackRestart(s *service) bool {
	return im.earlier(s.as).GetRestart().GetCondition() == api.RestartAny &&
		im.holdsBack(s, s.path, "it is also restarted after exit code 0")
}
