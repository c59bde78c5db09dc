package project

import (
	"errors"
	"fmt"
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
	source      string
	marked      string // with a rune for each use of a variable; "": it has no such form
	uses        []compose.Use
	stillMarked string // the part of marked that a cast has kept
	ignored     bool   // nothing reads it
	mapping     template.Mapping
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
		// A missing ${NAME:?} is no error yet, because it may become a param or a secret.
		if err != nil && !errors.As(err, &required) {
			s.problem(source, substitutionError(err, s.places[source]))
			return source, nil
		}
		marked, piecewise := s.mark(c)
		if err != nil {
			value = piecewise
		}
		// The marked string is only safe to use if splitting it into uses gives the same value as compose-go.
		if piecewise == value {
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
		s.runes[u] = r
		s.uses = append(s.uses, u)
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
	if s.run {
		return false // an unset variable is empty
	}
	i := compose.UseIndex(r)
	return compose.IsUse(r) && i < len(s.uses) && s.uses[i].Unset != ""
}

// finish records the uses in the last string that no cast has kept.
func (s *substitution) finish() {
	c := s.current
	s.current = nil
	if c == nil || c.ignored {
		return
	}
	for _, u := range c.uses {
		if !strings.ContainsRune(c.stillMarked, s.runes[u]) {
			s.substituted = append(s.substituted, compose.Substituted{Use: u, Place: s.places[c.source]})
		}
	}
}
