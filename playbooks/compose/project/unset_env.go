package project

import (
	"os"
	"strings"

	"github.com/compose-spec/compose-go/v2/template"

	"orch/internal/lazyregexp"
	"orch/internal/sizelimit"
	"orch/playbooks/compose"
)

// gaps has the variables that env files have built from an unset one, each with the use of that one. The key includes
// the value, because included projects have their own variables.
type gaps map[assignment]compose.Substituted

type assignment struct{ name, value string }

// behind returns the unset variable that an env file has built into the value of a use, if there is one.
func (g gaps) behind(u compose.Use, mapping template.Mapping) (compose.Substituted, bool) {
	_, isSet := mapping(u.Name)
	if u.Own == "" && strings.HasPrefix(u.Op, ":") {
		isSet = false // with a colon, an empty variable counts as unset
	}
	isAlternative := strings.HasSuffix(u.Op, "+") // ${NAME+word} never stands for the variable's own value
	if gap, ok := g[assignment{u.Name, u.Own}]; ok && isSet && !isAlternative {
		return gap, true
	}
	usesWord := isSet == isAlternative // ${NAME+word} does if NAME is set, and ${NAME-word} if it isn't
	if usesWord && u.Nested != "" {
		word := u.Source[len("${"+u.Name+u.Op) : len(u.Source)-1]
		for _, inner := range usesIn(word, mapping) {
			if gap, ok := g.behind(inner, mapping); ok {
				return gap, true
			}
		}
	}
	return compose.Substituted{}, false
}

// envValue matches a line that assigns a value. Its groups are the part in which variables are substituted.
var envValue = lazyregexp.New(`^[^=:#]+[=:]\s*(?:` +
	`'.*|` + // nothing is substituted in single quotes
	`("(?:\\.|[^"])*).*|` + // a value in double quotes
	`(.*?)(?: #.*)?)$`) // an unquoted value, up to a comment

// record notes whether the line of an env file that makes an assignment lacks a variable.
func (g gaps) record(a assignment, line string, at compose.Place, mapping template.Mapping) {
	m := envValue.FindStringSubmatch(line)
	if m == nil {
		return
	}
	// In double quotes, \$ starts no variable, but \\$ does.
	doubleQuoted := strings.ReplaceAll(strings.ReplaceAll(m[1], `\\`, ""), `\$`, "")
	unquoted := m[2]
	for _, u := range usesIn(doubleQuoted+unquoted, mapping) {
		if u.Unset != "" {
			g[a] = compose.Substituted{Use: u, Place: at, Entry: a.name}
			return
		}
		if gap, ok := g.behind(u, mapping); ok {
			g[a] = gap
			return
		}
	}
	delete(g, a) // this line overrides any earlier one that had a gap
}

// addIncluded adds the env files of included projects, which compose-go reads itself and reports errors in.
func (g gaps) addIncluded(ix *index, values map[string]string) {
	for _, files := range ix.includedEnv {
		own := map[string]string{}
		for _, file := range files {
			if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() {
				continue
			}
			if content, err := sizelimit.Text.ReadFile(file); err == nil {
				_, _ = readEnv(compose.File{Path: nameIn(ix.dir, file), Content: content}, "", own, lookupIn(values), g)
			}
		}
	}
}

func lookupIn(values map[string]string) func(string) (string, bool) {
	return func(name string) (string, bool) {
		value, ok := values[name]
		return value, ok
	}
}
