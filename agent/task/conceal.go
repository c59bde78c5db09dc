package task

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"orch/engine/api"
	"orch/internal/credential"
)

const (
	// Ellipsis must mark each place where a task's text is truncated, so that Conceal finds a secret that was cut.
	Ellipsis = "…"
	// minConcealed is the length in bytes of the shortest text that is concealed. Shorter ones occur by chance, and a
	// placeholder within a known word would reveal them.
	minConcealed = 4
	// minSetting replaces it for a value that only its file makes suspect. Shorter ones are mostly ports and switches.
	minSetting = 8
	// settingsSize is the size of the largest file that is taken for a list of settings.
	settingsSize = 64 << 10
)

// Concealer removes a task's secrets from texts. It is not safe for use during Add.
type Concealer struct {
	// Both have the name of the secret or config that a value is from, by value.
	secrets  map[string]string // declared secrets, and the credentials that are recognized in secrets and configs
	settings map[string]string // the other values of env files and the like, which may or may not be credentials

	weak map[string]weakPassword // by value
}

// NewConcealer returns a Concealer for the secrets of assignments, which may be nil.
func NewConcealer(all ...*api.Assignment) Concealer {
	c := Concealer{secrets: map[string]string{}, settings: map[string]string{}, weak: map[string]weakPassword{}}
	for _, as := range all {
		c.Add(as)
	}
	return c
}

// Add adds the secrets of an assignment. Earlier values stay, as a task that reloads its files may still print them.
func (c Concealer) Add(as *api.Assignment) {
	for _, name := range slices.Sorted(maps.Keys(as.GetSecretValues())) {
		c.addSecret(name, as.SecretValues[name])
	}
	for _, f := range as.GetFiles() {
		if f.Secret {
			c.addSecret(f.Name, string(f.Content))
		}
	}
	for _, name := range as.GetSecretEnv() {
		value := as.Spec.GetEnv()[name]
		if c.ConcealSecrets(value) == value { // an older engine doesn't send its secrets
			c.addSecret(name, value)
		}
	}
	for _, f := range as.GetFiles() {
		if !f.Secret && !f.IsLink {
			c.addConfig(f.Name, f.Path, string(f.Content), f.Private)
		}
	}
	for _, vol := range as.GetVolumes() {
		for _, f := range vol.Files {
			if !f.IsLink {
				c.addConfig(f.Name, f.Path, string(f.Content), f.Private)
			}
		}
	}
	ordinary := ordinaryWords(as)
	env := as.GetSpec().GetEnv()
	for _, name := range slices.Sorted(maps.Keys(env)) {
		c.addUndeclared(name, credential.FindInVariable(name, env[name]), ordinary)
	}
	for _, command := range commandsOf(as.GetSpec()) {
		c.addUndeclared("command", credential.FindInCommand(command), ordinary)
	}
}

// commandsOf returns the commands that a task and its checks run.
func commandsOf(spec *api.TaskSpec) [][]string {
	commands := [][]string{slices.Concat(spec.GetEntrypoint(), spec.GetCommand())}
	for _, check := range api.Checks(spec) {
		commands = append(commands, check.GetCommand())
	}
	return commands
}

// addUndeclared adds the credentials in a variable or a command. Nobody has declared them secret, so programs that
// read a task's output still get them. ordinary is the result of ordinaryWords.
func (c Concealer) addUndeclared(name string, values []string, ordinary map[string]bool) {
	for _, value := range values {
		if len(value) < minConcealed {
			continue
		}
		if c.ConcealSecrets(value) != value {
			continue // a secret that was filled in keeps its name
		}
		isOrdinary := ordinary[strings.ToLower(value)]
		isShortWord := len(value) < minSetting && isWord(value)
		if isOrdinary || isShortWord {
			c.weak[value] = weakPassword{name: name, isOrdinary: isOrdinary}
		} else {
			c.settings[value] = name
		}
	}
}

// addSecret adds a secret with its parts, because a program may parse a URL or a file, and print it in its own way.
func (c Concealer) addSecret(name, value string) {
	c.secrets[value] = name
	for _, part := range credential.Find("", value) {
		c.addCredential(name, part)
	}
	c.addSettings(name, value)
}

// addConfig adds what may be secret in a config. private is nil unless the playbook has set it.
func (c Concealer) addConfig(name, path, content string, private *bool) {
	if private != nil && !*private {
		return
	}
	for _, value := range credential.Find(path, content) {
		if slices.Contains(commonWords, strings.ToLower(value)) {
			c.weak[value] = weakPassword{name: name, isOrdinary: true}
		} else {
			c.addCredential(name, value)
		}
	}
	isDeclaredPrivate := private != nil
	if isDeclaredPrivate || credential.IsStore(name, content) || credential.IsStore(path, content) {
		c.addSettings(name, content)
	}
}

func (c Concealer) addCredential(name, value string) {
	c.secrets[value] = cmp.Or(c.secrets[value], name) // a secret that was filled into a config keeps its name
}

func (c Concealer) addSettings(name, content string) {
	if len(content) > settingsSize {
		return
	}
	for _, value := range slices.Concat(credential.Values(content), credential.URLTokens(content)) {
		if len(value) >= minSetting && !slices.Contains(commonWords, value) {
			c.settings[value] = name
		}
	}
}

// Conceal returns a message with placeholders instead of all that may be secret. Placeholders in it stay as they are.
func (c Concealer) Conceal(text string) string {
	return c.concealWeak(conceal(text, c.settings, c.secrets))
}

// ConcealSecrets is like Conceal for a text that a program reads. It keeps the ordinary values of env files, such as
// a version that a strategy compares.
func (c Concealer) ConcealSecrets(text string) string { return conceal(text, c.secrets) }

// conceal replaces values with the placeholders of their names. If several tables have a value, the last one names it.
func conceal(text string, tables ...map[string]string) string {
	if text == "" {
		return ""
	}
	placeholders := map[string]string{} // by the part of text that they replace
	replacements := replacementsFor(tables)
	// The text itself comes last, because only there can a value be told from its form for URLs.
	for _, r := range slices.Backward(readings(text)) {
		edges := r.cutEdges()
		for _, wanted := range replacements {
			for _, part := range append(truncated(wanted.form, edges), wanted.form) {
				if len(part) < minConcealed {
					continue
				}
				for _, spelling := range r.spellings(text, part) {
					placeholders[spelling] = wanted.placeholder
				}
			}
		}
	}
	for _, wanted := range replacements {
		placeholders[wanted.placeholder] = wanted.placeholder // a text may be concealed twice
	}
	var pairs []string
	longestFirst := func(a, b string) int { return cmp.Compare(len(b), len(a)) } // one value may start with another
	for _, part := range slices.SortedFunc(maps.Keys(placeholders), longestFirst) {
		pairs = append(pairs, part, placeholders[part])
	}
	return strings.NewReplacer(pairs...).Replace(text)
}

// replacement is a form of a value, and the placeholder that stands for it.
type replacement struct{ form, placeholder string }

// replacementsFor returns all forms of the values in tables. If two are the same, the later one counts.
func replacementsFor(tables []map[string]string) (all []replacement) {
	for _, names := range tables {
		for _, value := range slices.Sorted(maps.Keys(names)) {
			inURL := api.FillSecrets(api.SecretPlaceholder("s", true), Secrets{"s": value})
			all = append(all, replacement{inURL, api.SecretPlaceholder(names[value], true)})
			for _, form := range forms(value) {
				all = append(all, replacement{form, api.SecretPlaceholder(names[value], false)})
			}
		}
	}
	return all
}

// forms returns a value and its lines, also after the changes that a reading can't undo.
func forms(value string) (all []string) {
	for _, line := range append(strings.Split(value, "\n"), value) {
		line = strings.TrimSpace(line)
		valid := strings.ToValidUTF8(line, "?")
		compact := strings.Join(strings.Fields(valid), " ")
		inQuery := strings.ReplaceAll(line, " ", "+")
		quoted := strconv.Quote(line) // a cut between two backslashes changes the reading of what follows
		all = append(all, line, valid, compact, inQuery, quoted[1:len(quoted)-1])
	}
	return slices.Compact(all)
}

// truncated returns the parts of a secret that lie next to a cut.
func truncated(secret string, edges []cutEdge) (parts []string) {
	for _, edge := range edges {
		if edge.isCutBefore && edge.isCutAfter && strings.Contains(secret, edge.text) {
			parts = append(parts, edge.text)
		}
		for n := minConcealed; n <= min(len(edge.text), len(secret)); n++ {
			if start := secret[:n]; edge.isCutAfter && strings.HasSuffix(edge.text, start) {
				parts = append(parts, start)
			}
			if end := secret[len(secret)-n:]; edge.isCutBefore && strings.HasPrefix(edge.text, end) {
				parts = append(parts, end)
			}
		}
	}
	return parts
}
