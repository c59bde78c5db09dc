package compose

import (
	"slices"
	"strings"

	"orch/internal/prose"
)

// This file decides what each use of a variable becomes: a secret, a param, or its value. With the defaults of the
// params, each of them stands for what Compose would substitute.

// settleVariables decides about all uses, and puts their values into the model where they become neither secrets nor
// params.
func (im *importer) settleVariables() {
	usesOf := map[*variable][]*use{}
	for i := range im.vars.uses {
		if u := &im.vars.uses[i]; !u.v.isTaskAttribute {
			usesOf[u.v] = append(usesOf[u.v], u)
		}
	}
	var substituted []Substituted
	for _, v := range im.vars.all {
		if len(usesOf[v]) > 0 {
			substituted = append(substituted, im.settleVariable(v, usesOf[v])...)
		}
	}
	// A variable only gets one note, which has to be at its first place in the files.
	substituted = append(substituted, im.project.Substituted...)
	slices.SortStableFunc(substituted, func(a, b Substituted) int { return comparePlaces(a.Place, b.Place) })
	for _, u := range substituted {
		im.recordSubstitution(u)
	}
	im.model = mapOf(im.vars.applySubstitutions(im.model))
}

// settleVariable decides about the uses of one variable, and returns those that recordSubstitution has to see.
func (im *importer) settleVariable(v *variable, uses []*use) (substituted []Substituted) {
	v.settled = true
	visible := im.hideUses(v, uses)
	if v.secret == nil {
		im.chooseDefault(v, visible)
	}
	for _, u := range visible {
		if u.substituted || im.mustSubstitute(v, u) {
			u.substituted = true
			substituted = append(substituted, Substituted{Use: u.from, Place: im.place(u.path)})
			continue
		}
		v.asText = v.asText || !isQuantity(u.path)
		im.markNested(u.from)
		hasNestedDefault := u.from.Nested != "" && u.from.Own == "" // as in ${A:-${B}} without A
		if hasNestedDefault && v.hasDefault && !im.project.Run {
			im.note(u.path, "the default of %s has the current value of %s", v.name,
				prose.List(strings.Fields(u.from.Nested)))
		}
		if im.project.Run && u.from.Unset != "" {
			// The use stays a param, but still needs Compose's warning or error for the unset variable. Without a Name,
			// recordSubstitution reports that, and doesn't mark the variable as substituted.
			missing := Use{Unset: u.from.Unset, Failure: u.from.Failure}
			substituted = append(substituted, Substituted{Use: missing, Place: im.place(u.path)})
		}
	}
	return substituted
}

// mustSubstitute reports whether a use that hasn't become a secret can't be a param either.
func (im *importer) mustSubstitute(v *variable, u *use) bool {
	if v.secret != nil {
		// A variable is never both. In a build, the use stays so that isSecretArg finds it.
		return !isBuild(u.path) || im.vars.notParams[v.name]
	}
	return im.vars.notParams[v.name] && v.hasDefault // a required variable has no value to substitute
}

// chooseDefault gives a variable the default that fits its uses, and marks those that no default fits as substituted.
func (im *importer) chooseDefault(v *variable, uses []*use) {
	if len(uses) == 0 {
		return
	}
	v.hasDefault = im.canHaveDefault(uses)
	// If all uses agree, as with ${TAG:-1} everywhere, their value is the default. Otherwise the variable's own value
	// is, and each use adds its word.
	differs := func(u *use) bool { return u.from.isAlternative() || u.from.Value != uses[0].from.Value }
	if slices.ContainsFunc(uses, differs) {
		v.value = text(uses[0].from.Own)
	} else {
		v.value = text(uses[0].from.Value)
	}
	for _, u := range uses {
		switch {
		case u.from.isAlternative(): // printed as `"word" if param else ""`, which needs a constant word
			u.alternative = u.from.Word
			u.substituted = u.from.Nested != "" || u.alternative == "" || u.from.Value != u.value()
		case im.lacksValue(u) && !v.hasDefault:
			continue // it is the required param itself
		case v.value == "": // printed as `param or "word"`
			u.fallback = u.from.Value
		default:
			u.substituted = u.from.Value != string(v.value)
		}
	}
}

// canHaveDefault reports whether the param for some uses gets a default. Otherwise, it is required. For a variable that
// isn't set, ${TAG:?} always makes it required, and a plain ${TAG} does unless another use has a value, such as
// ${TAG:-1}. ${TAG:+word} counts neither way.
func (im *importer) canHaveDefault(uses []*use) bool {
	if slices.ContainsFunc(uses, func(u *use) bool { return im.lacksValue(u) && u.from.isRequired() }) {
		return false
	}
	hasValue := func(u *use) bool { return !im.lacksValue(u) && !u.from.isAlternative() }
	return slices.ContainsFunc(uses, hasValue) || !slices.ContainsFunc(uses, im.lacksValue)
}

// lacksValue reports whether a use needs a variable that isn't set yet, but that may be set at the deployment.
func (im *importer) lacksValue(u *use) bool { return u.from.Unset != "" && !im.project.Run }

// isQuantity reports whether a path has a number, a size or a duration, whose spelling doesn't matter.
func isQuantity(path []string) bool {
	if len(path) < 3 {
		return false
	}
	if len(path) > 3 && (path[3] == "labels" || path[3] == "test") {
		return false // deploy.labels and healthcheck.test are texts
	}
	return slices.Contains(quantityKeys, path[2])
}

var quantityKeys = strings.Fields("ports scale cpus mem_limit mem_reservation shm_size stop_grace_period deploy " +
	"healthcheck")

// applySubstitutions returns a part of the model with the values of the uses that are marked as substituted.
func (vs *variables) applySubstitutions(x any) any {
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
			x[key] = vs.applySubstitutions(v)
		}
	case []any:
		for i, v := range x {
			x[i] = vs.applySubstitutions(v)
		}
	}
	return x
}
