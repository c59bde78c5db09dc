package project

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/compose-spec/compose-go/v2/template"

	"orch/playbooks/compose"
)

// substitution is compose-go's substitution of variables, with a record of where their values went.
//
// compose-go substitutes each string and then, if its path has a cast, calls that at once. So the casts in slots.go can
// replace the result with the same string in which each use of a variable is still a rune. All other places get the
// value, exactly as in Compose.
type substitution struct {
	run     bool                     // as Options.Run
	places  map[string]compose.Place // of the strings with variables, by their text
	entries map[string]bool          // as index.entries
	current *substituted             // the string that a cast may still look at
	runes   map[compose.Use]rune
	gaps    gaps
	trace   bool // see unsetSources

	uses        []compose.Use
	substituted []compose.Substituted
	problems    []compose.Note
	unset       []compose.Substituted // in the sources of mounts
}

// substituted is a string of a Compose file.
type substituted struct {
	source  string
	marked  string // with a rune for each use of a variable; "": it has no such form
	uses    []compose.Use
	kept    string // the part of marked that a cast has kept
	ignored bool   // nothing reads it
	mapping template.Mapping
}

// substitute is compose-go's Substitute.
func (s *substitution) substitute(source string, all template.Mapping) (string, error) {
	s.finish()
	mapping := func(name string) (string, bool) {
		value, set := all(name)
		if name == projectVariable {
			value = normalized(value)
		}
		return value, set
	}
	c := &substituted{source: source, mapping: mapping}
	s.current = c
	value := source
	if strings.Contains(source, "$") {
		var err error
		value, err = template.Substitute(source, mapping)
		var required *template.MissingRequiredError
		if err != nil && !errors.As(err, &required) { // that may become a param or a secret
			s.problem(source, substitutionError(err, s.places[source]))
			return source, nil
		}
		marked, again := s.mark(c)
		if err != nil {
			value = again
		}
		if again == value {
			c.marked = marked
		}
	}
	if strings.ContainsFunc(value, compose.IsUse) {
		s.problem(source, "the text contains characters for private use")
	}
	return value, nil
}

func substitutionError(err error, at compose.Place) string {
	invalid, ok := errors.AsType[*template.InvalidTemplateError](err)
	if !ok {
		return err.Error() + "; set it in .env or in your shell"
	}
	// The value may be a password with a $, so it is only quoted if nothing else says where it is.
	value := "this"
	if at.Line == 0 {
		value = fmt.Sprintf("%q", invalid.Template)
	}
	return value + " is not a valid use of a variable: write ${NAME} or ${NAME:-default}, or $$ for a $"
}

func (s *substitution) problem(source, text string) {
	s.problems = append(s.problems, compose.Note{Place: s.places[source], Text: text})
}

// mark finds the uses of variables in a string. It returns the string with their runes, and with their values.
func (s *substitution) mark(c *substituted) (marked, value string) {
	var m, v strings.Builder
	for piece, isUse := range pieces(c.source) {
		if isUse {
			u := use(piece, c.mapping)
			c.uses = append(c.uses, u)
			m.WriteRune(s.rune(u))
			v.WriteString(u.Value)
		} else {
			m.WriteString(piece)
			v.WriteString(piece)
		}
	}
	return m.String(), v.String()
}

// rune returns the rune of a use. Equal uses have the same one, so that compose-go merges lists as it does with values.
func (s *substitution) rune(u compose.Use) rune {
	r, ok := s.runes[u]
	if !ok {
		if len(s.uses) == compose.MaxUses {
			s.problem("", fmt.Sprintf("the project uses variables in more than %d ways", compose.MaxUses))
		}
		r = compose.UseRune(len(s.uses))
		s.runes[u], s.uses = r, append(s.uses, u)
	}
	return r
}

// resolve returns a marked string with values; missing stands for those that have none.
func (s *substitution) resolve(marked, missing string) string {
	var b strings.Builder
	for _, r := range marked {
		switch {
		case !compose.IsUse(r) || compose.UseIndex(r) >= len(s.uses):
			b.WriteRune(r)
		case s.isRequired(r):
			b.WriteString(missing)
		default:
			b.WriteString(s.uses[compose.UseIndex(r)].Value)
		}
	}
	return b.String()
}

// isRequired reports whether a rune stands for a value that somebody has yet to give.
func (s *substitution) isRequired(r rune) bool {
	i := compose.UseIndex(r)
	return !s.run && compose.IsUse(r) && i < len(s.uses) && s.uses[i].Unset != ""
}

// finish records the uses in the last string that no cast has kept.
func (s *substitution) finish() {
	c := s.current
	if s.current = nil; c == nil || c.ignored {
		return
	}
	for _, u := range c.uses {
		if !strings.ContainsRune(c.kept, s.runes[u]) {
			s.substituted = append(s.substituted, compose.Substituted{Use: u, Place: s.places[c.source]})
		}
	}
}

var reference = regexp.MustCompile(`^\$\{?([A-Za-z_][A-Za-z0-9_]*)(:?[-+?])?`)

// pieces splits a string into literal text and uses of variables.
func pieces(s string) func(yield func(piece string, isUse bool) bool) {
	return func(yield func(string, bool) bool) {
		for s != "" {
			n, piece, isUse := strings.IndexByte(s, '$'), "", false
			switch {
			case n < 0:
				n, piece = len(s), s
			case n > 0:
				piece = s[:n]
			case strings.HasPrefix(s, "$$"):
				n, piece = 2, "$"
			default:
				if n = useLength(s); n == 0 {
					n, piece = 1, "$"
				} else {
					piece, isUse = s[:n], true
				}
			}
			if s = s[n:]; !yield(piece, isUse) {
				return
			}
		}
	}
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
			if depth--; depth == 0 {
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
		set = false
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
	word, isAlternative := source[len(m[0]):len(source)-1], strings.HasSuffix(u.Op, "+")
	if isAlternative {
		u.Word, _ = template.Substitute(word, mapping)
	}
	var nested []string
	for _, inner := range usesIn(word, mapping) {
		nested = append(nested, inner.Name, inner.Nested)
		if set == isAlternative && u.Unset == "" {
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
