package compose

import (
	"slices"
	"strings"

	"orch/internal/lazyregexp"
)

// A text such as {{.Task.Slot}} has two meanings. Docker Swarm fills it in for each task, whereas Docker Compose passes
// it to the program. By default, orch does as Swarm does (templates_swarm.go). This file handles the other meaning, for
// which the playbook wraps the text in verbatim(), to say that the template is meant to stay. That call returns its
// argument unchanged, and only silences the warning that orch doesn't fill in such templates.

// verbatimKey says whether templates such as {{.Service.Name}} are meant for the program, as with Docker Compose, or
// are filled in for each task, as with Docker Swarm. It may be set for the project, a service or a config.
const verbatimKey = "x-orch-verbatim"

// swarmField matches the fields of Docker Swarm's templates.
var swarmField = lazyregexp.New(`\.(Task|Node|Service)\.[A-Z][A-Za-z]*`)

// isVerbatim reports whether the templates at a path are meant for the program.
func (im *importer) isVerbatim(path []string) bool {
	verbatim, _ := im.verbatimSetting(path)
	return verbatim
}

// verbatimSetting returns the value of verbatimKey that applies to a path, and whether the project sets one. The key of
// a service or a config wins over the one at the top of the file.
func (im *importer) verbatimSetting(path []string) (verbatim, isSet bool) {
	model := im.project.Model // templates are filled in while im.model is still being built
	if len(path) >= 2 {       // it leads into a definition, such as services.web
		section := path[0]
		name := path[1]
		definition := mapOf(mapOf(model[section])[name])
		if verbatim, isSet := definition[verbatimKey].(bool); isSet {
			return verbatim, true
		}
	}
	verbatim, isSet = model[verbatimKey].(bool)
	return verbatim, isSet
}

// checkVerbatimKey reports a verbatimKey in the mapping at path that isn't a bool, or is neither at the top of the
// file nor directly in a definition. It accepts those of all sections, as verbatimSetting reads them all.
func (im *importer) checkVerbatimKey(path []string, m map[string]any) {
	v, has := m[verbatimKey]
	if !has {
		return
	}
	_, isBool := v.(bool)
	at := below(path, verbatimKey)
	switch {
	case !isTopOrDefinition(path):
		im.problem(at, "%s belongs at the top of the file, or directly in a service or a config", verbatimKey)
	case !isBool:
		im.problem(at, "%s must be true or false", shown(at))
	}
}

// markVerbatim records that the templates in s are meant for the program. The record is for the whole project, as
// a text has no key path when it is printed. A needless verbatim() around another text changes no value.
func (vs *variables) markVerbatim(s string) {
	vs.verbatimFields = append(vs.verbatimFields, swarmField.FindAllString(s, -1)...)
}

// needsVerbatim reports whether the playbook has to pass t through verbatim(). It looks for fields instead of whole
// templates, as t may be a word of a command, without the quotes and escapes that the file has.
func (vs *variables) needsVerbatim(t text) bool {
	if len(vs.verbatimFields) == 0 {
		return false
	}
	if u := vs.only(t); u != nil && u.v.secret != nil {
		return false // it is printed as a secret(), but verbatim() takes a string
	}
	value, _ := vs.resolve(t) // a variable without a default counts as empty
	isInValue := func(field string) bool { return strings.Contains(value, field) }
	return strings.Contains(value, "{{") && slices.ContainsFunc(vs.verbatimFields, isInValue)
}

// paramDefault is a text that is printed without verbatim(), so that `orch params` can read it. The param's uses have
// that call instead.
type paramDefault text
