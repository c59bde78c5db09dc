package compose

import (
	"cmp"
	"slices"
	"strings"

	"orch/internal/prose"
)

// This file records and reports the uses of variables that are replaced with their values.

// substitute returns a text with the values of its variables, for what can't be a param.
func (im *importer) substitute(path []string, v any) string {
	t := scalar(v)
	s, known := im.vars.resolve(t)
	for _, u := range im.vars.used(t) {
		switch {
		case !known && !u.v.hasDefault:
			im.problem(path, "%s needs the value of %s: set it in .env, or by --env-file", shown(path), u.v.name)
			return s
		case u.v.secret == nil:
			u.from.Name = u.v.name
			u.from.Value = u.value()
			im.recordSubstitution(Substituted{Use: u.from, Place: im.place(path)})
		}
	}
	return s
}

// markNested records that the variables in the word of a use have been substituted.
func (im *importer) markNested(u Use) {
	for name := range strings.FieldsSeq(u.Nested) {
		im.vars.substituted[name] = true
	}
}

// recordSubstitution records that a use was replaced with its value, and says so where somebody might expect a param.
func (im *importer) recordSubstitution(u Substituted) {
	if u.Failure != "" && im.project.Run {
		im.problems = append(im.problems, Note{Place: u.Place, Text: u.Failure})
		return
	}
	// Without Run, a variable may still be set at the deployment, but that couldn't reach a substituted use: the
	// playbook would keep the empty value. A use in an env file only gets a warning.
	if u.Unset != "" && !im.project.Run && u.Entry == "" {
		im.problems = append(im.problems, Note{Place: u.Place, Text: u.Unset + " can't be a param here, and has no " +
			"value: set it in .env, or by --env-file"})
		return
	}
	if u.Unset != "" {
		im.vars.unset = append(im.vars.unset, u)
	}
	if u.Name == "" {
		return // the caller only reports a variable that isn't set
	}
	im.vars.substituted[u.Name] = true
	im.markNested(u.Use)
	im.noteSubstitution(u)
}

// noteSubstitution says once for each variable that it is neither a secret nor a param in some place.
func (im *importer) noteSubstitution(u Substituted) {
	if name, _, isEntry := strings.Cut(u.Value, "="); isEntry && isSecretName(name) {
		im.vars.explained[u.Name] = true // it is a whole NAME=VALUE, whose value still becomes a secret
		return
	}
	if im.vars.explained[u.Name] || slices.Contains(automatic, u.Name) {
		return
	}
	isSecret := im.hasSecretValue(u.Use)
	// In an env file, a secret makes its entry a secret too, and nobody expects a param for a variable that the Compose
	// files don't use.
	if u.Entry != "" && (isSecret || im.vars.byName[u.Name] == nil) {
		return
	}
	im.vars.explained[u.Name] = true
	if isSecret {
		im.notes = append(im.notes, Note{Place: u.Place, Text: u.Name + " can't be a secret here, so plans and " +
			"releases show its value"})
	} else if !im.project.Run {
		im.notes = append(im.notes, Note{Place: u.Place, Text: u.Name + " can't be a param here: the playbook has " +
			"its current value " + quote(u.Value)})
	}
}

// hasSecretValue reports whether the value of a use ought to be hidden.
func (im *importer) hasSecretValue(u Use) bool {
	if credentials.MatchString(u.Value) {
		return true
	}
	if isPlainValue(u.Value) || u.isAlternative() {
		return false
	}
	if v := im.vars.byName[u.Name]; v != nil && v.secret != nil {
		return true
	}
	return isSecretName(u.Name)
}

// automatic are the variables that a project has without anybody setting them.
var automatic = []string{"COMPOSE_PROJECT_NAME", "PWD", "HOME"}

// UnsetVariables returns one note for all variables that were substituted without being set, at the place of the
// first. A variable with a message for that case, as in ${NAME:?message}, has a note of its own.
func UnsetVariables(all []Substituted) (notes []Note) {
	all = slices.Clone(all)
	slices.SortStableFunc(all, func(a, b Substituted) int { return comparePlaces(a.Place, b.Place) })
	var names []string
	var first Place
	seen := map[string]bool{}
	for _, u := range all {
		if u.Unset == "" || seen[u.Unset] {
			continue
		}
		seen[u.Unset] = true
		if u.Failure != "" {
			notes = append(notes, Note{Place: u.Place, Text: u.Failure})
			continue
		}
		names = append(names, u.Unset)
		first = cmp.Or(first, u.Place)
	}
	switch len(names) {
	case 0:
		return notes
	case 1:
		return append(notes, Note{Place: first, Text: "the variable " + names[0] + " is not set, so it is empty"})
	}
	text := "the variables " + prose.List(names) + " are not set, so they are empty"
	return append(notes, Note{Place: first, Text: text})
}
