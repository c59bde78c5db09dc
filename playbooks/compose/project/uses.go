package project

import (
	"strings"

	"github.com/compose-spec/compose-go/v2/template"

	"orch/internal/lazyregexp"
	"orch/playbooks/compose"
)

// reference matches the start of a use. Its groups are the variable's name and the operator.
var reference = lazyregexp.New(`^\$\{?([A-Za-z_][A-Za-z0-9_]*)(:?[-+?])?`)

// pieces splits a string into literal text and uses of variables.
func pieces(s string) func(yield func(piece string, isUse bool) bool) {
	return func(yield func(string, bool) bool) {
		for s != "" {
			piece, rest, isUse := cutPiece(s)
			s = rest
			if !yield(piece, isUse) {
				return
			}
		}
	}
}

// cutPiece splits the first literal text or use of a variable off a string.
func cutPiece(s string) (piece, rest string, isUse bool) {
	dollar := strings.IndexByte(s, '$')
	switch {
	case dollar < 0:
		return s, "", false
	case dollar > 0:
		return s[:dollar], s[dollar:], false
	case strings.HasPrefix(s, "$$"):
		return "$", s[2:], false
	}
	if n := useLength(s); n > 0 {
		return s[:n], s[n:], true
	}
	return "$", s[1:], false
}

// useLength returns the length of the use of a variable at the start of s, or 0.
func useLength(s string) int {
	m := reference.FindStringSubmatch(s)
	if m == nil {
		return 0
	} else if s[1] != '{' {
		return 1 + len(m[1])
	}
	depth := 0
	for i := range len(s) {
		switch s[i] {
		case '{':
			depth++
		case '}':
			depth--
			if depth == 0 {
				return i + 1
			}
		}
	}
	return 0
}

// use asks compose-go what a use of a variable stands for.
func use(source string, mapping template.Mapping) compose.Use {
	m := reference.FindStringSubmatch(source)
	u := compose.Use{Source: source, Name: m[1], Op: m[2]}
	var set bool
	u.Own, set = mapping(u.Name)
	if set && u.Own == "" && strings.HasPrefix(u.Op, ":") {
		set = false // with a colon, an empty variable counts as unset
	}
	var err error
	if u.Value, err = template.Substitute(source, mapping); err != nil {
		u.Failure = substitutionError(err, compose.Place{})
	}
	if u.Op == "" || strings.HasSuffix(u.Op, "?") {
		if !set {
			u.Unset = u.Name
		}
		return u
	}
	// ${NAME-word} stands for the word if the variable is unset, and the alternative ${NAME+word} if it is set.
	word := source[len(m[0]) : len(source)-1]
	isAlternative := strings.HasSuffix(u.Op, "+")
	usesWord := set == isAlternative
	if isAlternative {
		u.Word, _ = template.Substitute(word, mapping)
	}
	var nested []string
	for _, inner := range usesIn(word, mapping) {
		nested = append(nested, inner.Name, inner.Nested)
		if usesWord && u.Unset == "" {
			u.Unset = inner.Unset
		}
	}
	u.Nested = strings.Join(strings.Fields(strings.Join(nested, " ")), " ")
	return u
}

func usesIn(s string, mapping template.Mapping) (all []compose.Use) {
	for piece, isUse := range pieces(s) {
		if isUse {
			all = append(all, use(piece, mapping))
		}
	}
	return all
}
