package compose

import (
	"cmp"
	"slices"
	"strings"

	"orch/internal/prose"
)

// This file decides what each use of a variable becomes: a secret, a param, or its value. With the defaults of the
// params, each of them stands for what Compose would substitute.

// settle decides about all uses, and puts their values into the model where they become neither secrets nor params.
func (im *importer) settle() {
	of := map[*variable][]*use{}
	for i := range im.vars.uses {
		if u := &im.vars.uses[i]; !u.v.task {
			of[u.v] = append(of[u.v], u)
		}
	}
	var substituted []Substituted
	for _, v := range im.vars.all {
		uses := of[v]
		if len(uses) == 0 {
			continue
		}
		v.settled = true
		if uses = im.hideUses(v, uses); v.secret == nil {
			im.chooseDefault(v, uses)
		}
		for _, u := range uses {
			needed := !v.has && v.secret == nil
			u.substituted = u.substituted || v.secret != nil && !isBuild(u.path) || im.vars.pinned[v.name] && !needed
			if u.substituted {
				substituted = append(substituted, Substituted{Use: u.from, Place: im.place(u.path)})
				continue
			}
			v.asText = v.asText || !isQuantity(u.path)
			if im.markNested(u.from); u.from.Nested != "" && u.from.Own == "" && v.has && !im.project.Run {
				im.note(u.path, "the default of %s has the current value of %s", v.name,
					prose.List(strings.Fields(u.from.Nested)))
			}
			if im.project.Run && u.from.Unset != "" {
				unset := Use{Unset: u.from.Unset, Failure: u.from.Failure}
				substituted = append(substituted, Substituted{Use: unset, Place: im.place(u.path)})
			}
		}
	}
	substituted = append(substituted, im.project.Substituted...)
	slices.SortStableFunc(substituted, func(a, b Substituted) int { return comparePlaces(a.Place, b.Place) })
	for _, u := range substituted {
		im.substituted(u)
	}
	im.model, _ = im.vars.substitute(im.model).(map[string]any)
}

// chooseDefault gives a variable the default that fits its uses, and marks those that no default fits as substituted.
func (im *importer) chooseDefault(v *variable, uses []*use) {
	if len(uses) == 0 {
		return
	}
	isMissing := func(u *use) bool { return u.from.Unset != "" && !im.project.Run }
	same, known, required := true, false, false
	for _, u := range uses {
		same = same && !u.isAlternative() && u.from.Value == uses[0].from.Value
		known = known || !isMissing(u) && !u.isAlternative()
		required = required || isMissing(u) && strings.HasSuffix(u.from.Op, "?")
	}
	v.has = !required && (known || !slices.ContainsFunc(uses, isMissing))
	if v.value = text(uses[0].from.Own); same {
		v.value = text(uses[0].from.Value)
	}
	for _, u := range uses {
		switch value := u.from.Value; {
		case isMissing(u) && !v.has && !u.isAlternative():
		case u.isAlternative():
			u.alternative = u.from.Word
			u.substituted = u.from.Nested != "" || u.alternative == "" || value != u.value()
		case v.value == "":
			u.fallback = value
		default:
			u.substituted = value != string(v.value)
		}
	}
}

func isBuild(path []string) bool { return len(path) > 2 && path[2] == "build" }

// isQuantity reports whether a path has a number, a size or a duration, whose spelling doesn't matter.
func isQuantity(path []string) bool {
	const keys = " ports scale cpus mem_limit mem_reservation shm_size stop_grace_period deploy healthcheck "
	return len(path) > 2 && strings.Contains(keys, " "+path[2]+" ") &&
		(len(path) == 3 || path[3] != "labels" && path[3] != "test")
}

// substitute returns a part of the model with the values of the uses that are marked as substituted.
func (vs *variables) substitute(x any) any {
	switch x := x.(type) {
	case text:
		return text(vs.replace(x, func(u use, own string) string {
			if u.substituted {
				return u.from.Value
			}
			return own
		}))
	case map[string]any:
		for key, v := range x {
			x[key] = vs.substitute(v)
		}
	case []any:
		for i, v := range x {
			x[i] = vs.substitute(v)
		}
	}
	return x
}

// markNested records that the variables in the word of a use have been substituted.
func (im *importer) markNested(u Use) {
	for name := range strings.FieldsSeq(u.Nested) {
		im.vars.fixed[name] = true
	}
}

// substituted records that a use was replaced with its value, and says so where somebody might expect a param.
func (im *importer) substituted(u Substituted) {
	if u.Failure != "" && im.project.Run {
		im.problems = append(im.problems, Note{Place: u.Place, Text: u.Failure})
		return
	}
	if u.Unset != "" && !im.project.Run && u.Entry == "" {
		im.problems = append(im.problems, Note{Place: u.Place, Text: u.Unset + " can't be a param here, and has no " +
			"value: set it in .env, or by --env-file"})
		return
	}
	if u.Unset != "" {
		im.vars.unset = append(im.vars.unset, u)
	}
	if u.Name == "" {
		return
	}
	im.vars.fixed[u.Name] = true
	im.markNested(u.Use)
	key := noteKey{text: "substituted " + u.Name}
	v := im.vars.byName[u.Name]
	hidden := (secretive(u.Name) || v != nil && v.secret != nil) && !plainValue(u.Value) &&
		!strings.HasSuffix(u.Op, "+") || credentials.MatchString(u.Value)
	entry, _, isEntry := strings.Cut(u.Value, "=")
	switch {
	case isEntry && secretive(entry): // all of NAME=VALUE, whose value becomes a secret
	case im.noted[key] != 0, slices.Contains(automatic, u.Name), u.Entry != "" && (v == nil || hidden):
		return
	case hidden:
		im.notes = append(im.notes, Note{Place: u.Place, Text: u.Name + " can't be a secret here, so plans and " +
			"releases show its value"})
	case !im.project.Run:
		im.notes = append(im.notes, Note{Place: u.Place, Text: u.Name + " can't be a param here: the playbook has " +
			"its current value " + quote(u.Value)})
	}
	im.noted[key] = 1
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
	seen := map[string]bool{"": true}
	for _, u := range all {
		switch {
		case seen[u.Unset]:
		case u.Failure != "":
			notes = append(notes, Note{Place: u.Place, Text: u.Failure})
		default:
			names, first = append(names, u.Unset), cmp.Or(first, u.Place)
		}
		seen[u.Unset] = true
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
