package compose

import (
	"cmp"
	"slices"
	"strings"
	"unicode/utf8"
)

// text is a string of a Compose file in which each use of a variable is one rune: firstUse + its index in
// variables.uses.
type text string

// pieces splits t into its single uses and the literal text between them.
func (t text) pieces() (all []text) {
	start := 0 // of the current literal text
	for i, r := range string(t) {
		if !IsUse(r) {
			continue
		}
		if i > start {
			all = append(all, t[start:i])
		}
		all = append(all, text(r))
		start = i + utf8.RuneLen(r)
	}
	if start < len(t) {
		all = append(all, t[start:])
	}
	return all
}

// used returns the uses in t.
func (vs *variables) used(t text) (all []use) {
	for _, r := range string(t) {
		if IsUse(r) {
			all = append(all, vs.uses[UseIndex(r)])
		}
	}
	return all
}

// only returns the use that is all of t, or nil.
func (vs *variables) only(t text) *use {
	if r := []rune(string(t)); len(r) == 1 && IsUse(r[0]) {
		return &vs.uses[UseIndex(r[0])]
	}
	return nil
}

// hasTaskAttribute reports whether t differs from task to task.
func (vs *variables) hasTaskAttribute(t text) bool {
	return slices.ContainsFunc(vs.used(t), func(u use) bool { return u.v.isTaskAttribute })
}

// replace returns t with a string for each use. own is the use's rune, which with returns to leave it in place.
func (vs *variables) replace(t text, with func(u use, own string) string) string {
	if !strings.ContainsFunc(string(t), IsUse) {
		return string(t)
	}
	var out strings.Builder
	for _, r := range string(t) {
		if IsUse(r) {
			out.WriteString(with(vs.uses[UseIndex(r)], string(r)))
		} else {
			out.WriteRune(r)
		}
	}
	return out.String()
}

// source returns t as the Compose file has it.
func (vs *variables) source(t text) string {
	return vs.replace(t, func(u use, _ string) string { return cmp.Or(u.from.Source, "${"+u.v.name+"}") })
}

// resolve returns t with the defaults of its variables. ok means that all have one.
func (vs *variables) resolve(t text) (s string, ok bool) {
	ok = true
	s = vs.replace(t, func(u use, _ string) string {
		ok = ok && (u.v.hasDefault || u.fallback != "")
		return u.value()
	})
	return s, ok
}

// valueOf returns a scalar with the current values of its variables. One that has none is empty.
func (im *importer) valueOf(v any) string {
	s, _ := im.vars.resolve(scalar(v))
	return s
}

// valueOfNode returns the text of a node, with defaults instead of variables.
func (im *importer) valueOfNode(n node) string {
	t, _ := n.(text)
	return im.valueOf(t)
}

// valueOrSource returns a text with the values of its variables, or as it is written if one of them has no value.
func (im *importer) valueOrSource(t text) string {
	if s, ok := im.vars.resolve(t); ok {
		return s
	}
	return im.vars.source(t)
}
