package compose

import (
	"regexp"
	"slices"
	"strings"
)

// verbatimKey says whether templates such as {{.Service.Name}} are meant for the program, as with Docker Compose, or
// are filled in for each task, as with Docker Swarm. It may be set for the project, a service or a config.
const verbatimKey = "x-orch-verbatim"

// swarmField matches the fields of Docker Swarm's templates.
var swarmField = regexp.MustCompile(`\.(Task|Node|Service)\.[A-Z][A-Za-z]*`)

// isVerbatim returns the value of verbatimKey that applies to a path, and whether the project sets one.
func (im *importer) isVerbatim(path []string) (verbatim, set bool) {
	if len(path) >= 2 {
		own := mapOf(im.project.Model[path[0]])[path[1]]
		if verbatim, set = mapOf(own)[verbatimKey].(bool); set {
			return verbatim, true
		}
	}
	verbatim, set = im.project.Model[verbatimKey].(bool)
	return verbatim, set
}

// checkVerbatimKey reports a verbatimKey in the mapping at path that would have no effect.
func (im *importer) checkVerbatimKey(path []string, m map[string]any) {
	v, has := m[verbatimKey]
	_, isBool := v.(bool)
	switch at := below(path, verbatimKey); {
	case !has:
	case len(path) != 0 && len(path) != 2:
		im.problem(at, "%s belongs at the top of the file, or directly in a service or a config", verbatimKey)
	case !isBool:
		im.problem(at, "%s must be true or false", shown(at))
	}
}

// templates are what Docker Swarm fills in for each task, with orch's names.
var templates = map[string]string{
	".Service.Name": "task.service", ".Task.Slot": "task.slot", ".Task.Name": "task.id", ".Task.ID": "task.id",
	".Node.Hostname": "task.node", ".Node.ID": "task.node",
}

var template = regexp.MustCompile(`{{\s*(\.[A-Z][A-Za-z]+\.[A-Z][A-Za-z]+)\s*}}`)

// fillTemplates returns the string at a path with a use of a task's attribute for each of Swarm's templates.
func (im *importer) fillTemplates(s string, path []string) text {
	if !strings.Contains(s, "{{") || !takesTemplates(path) {
		return text(s)
	}
	if verbatim, _ := im.isVerbatim(path); verbatim {
		im.vars.keepTemplates(s)
		return text(s)
	}
	t := im.taskAttributes(im.fillConstants(s, path), path)
	if string(t) != s {
		im.noteTemplate(path)
	}
	return t
}

func (im *importer) taskAttributes(s string, path []string) text {
	return text(template.ReplaceAllStringFunc(s, func(found string) string {
		name := templates[template.FindStringSubmatch(found)[1]]
		if name == "" {
			return found
		}
		v := im.vars.named(name, im.place(path))
		v.task = true
		return string(im.use(use{v: v}))
	}))
}

// keepTemplates records that the templates in s are meant for the program.
func (vs *variables) keepTemplates(s string) {
	if strings.Contains(s, "{{") {
		vs.kept = append(vs.kept, swarmField.FindAllString(s, -1)...)
	}
}

// hasKeptTemplate reports whether the playbook has to pass t through verbatim(). It looks for fields instead of whole
// templates, as t may be a word of a command, without the quotes and escapes that the file has.
func (vs *variables) hasKeptTemplate(t text) bool {
	if u := vs.only(t); len(vs.kept) == 0 || u != nil && u.v.secret != nil { // a secret isn't a string
		return false
	}
	s, _ := vs.resolve(t) // a required variable is empty
	return strings.Contains(s, "{{") &&
		slices.ContainsFunc(vs.kept, func(field string) bool { return strings.Contains(s, field) })
}

// paramDefault is a text that is printed without verbatim(), so that `orch params` can read it. The param's uses have
// that call instead.
type paramDefault text
