package compose

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"orch/internal/lazyregexp"
)

// Swarm's templates are defined by Context in moby/swarmkit's template/context.go, and their places by
// ExpandContainerSpec in template/expand.go.

// fillTemplates returns the string at a path with Swarm's templates filled in, unless they are meant for the program.
func (im *importer) fillTemplates(s string, path []string) text {
	if !strings.Contains(s, "{{") || !takesTemplates(path) {
		return text(s)
	}
	if im.isVerbatim(path) {
		im.vars.markVerbatim(s)
		return text(s)
	}
	// The constants come first, because {{.Service.ID}} becomes a template for a task's attribute.
	filled := im.taskAttributes(im.fillConstants(s, path), path)
	if string(filled) != s {
		im.noteTemplate(path)
	}
	return filled
}

// perTaskKeys are the keys of a service in which orch fills in templates.
var perTaskKeys = strings.Fields("hostname environment env_file volumes networks labels deploy command entrypoint")

// takesTemplates reports whether templates at a path can be filled in. Elsewhere, as in a health check or in the tag of
// a log driver, both Compose and Swarm leave them as they are.
func takesTemplates(path []string) bool {
	key := serviceKey(path)
	return key == "" || slices.Contains(perTaskKeys, key)
}

// noteTemplate says that a template at a path is filled in, unless it can't be meant for the program.
func (im *importer) noteTemplate(path []string) {
	if _, isSet := im.verbatimSetting(path); isSet {
		return // the user has chosen
	}
	if len(path) < 3 {
		return // it is in no definition
	}
	section, key := path[0], path[2]
	if section == "volumes" || key == "volumes" || key == "hostname" {
		return // no program expands the name of a volume or a host
	}
	im.note(path, "templates such as {{.Service.Name}} are filled in for each task, as in Swarm: set %s to "+
		"true if they are meant for the program, or to false to hide this note", verbatimKey)
}

// templates are what Docker Swarm fills in for each task, with orch's names.
var templates = map[string]string{
	".Service.Name": "task.service", ".Task.Slot": "task.slot", ".Task.Name": "task.id", ".Task.ID": "task.id",
	".Node.Hostname": "task.node", ".Node.ID": "task.node",
}

// template matches a template with a single field, such as {{ .Task.Slot }}, and captures the field.
var template = lazyregexp.New(`{{\s*(\.[A-Z][A-Za-z]+\.[A-Z][A-Za-z]+)\s*}}`)

// taskAttributes replaces templates such as {{.Task.Slot}} with uses of pseudo-variables such as task.slot, which the
// printer writes by their names. Templates without a counterpart stay.
func (im *importer) taskAttributes(s string, path []string) text {
	return text(template.ReplaceAllStringFunc(s, func(found string) string {
		name := templates[template.FindStringSubmatch(found)[1]]
		if name == "" {
			return found
		}
		v := im.vars.named(name, im.place(path))
		v.isTaskAttribute = true
		return string(im.use(use{v: v}))
	}))
}

// constantTemplate matches the templates that are the same for all tasks: a service's label or ID, and the system.
var constantTemplate = lazyregexp.New(`{{\s*(?:index\s+\.Service\.Labels\s+["\x60]([^"\x60]+)["\x60]|` +
	`\.Service\.Labels\.(\w+)|(\.Service\.ID|\.Node\.Platform\.OS))\s*}}`)

// fillConstants replaces the templates in s, the string at a path, whose values the project has.
func (im *importer) fillConstants(s string, path []string) string {
	return constantTemplate.ReplaceAllStringFunc(s, func(found string) string {
		m := constantTemplate.FindStringSubmatch(found)
		label := cmp.Or(m[1], m[2]) // from {{index .Service.Labels "NAME"}} or {{.Service.Labels.NAME}}
		field := m[3]
		switch {
		case field == ".Service.ID":
			return "{{.Service.Name}}" // orch's services have no other ID
		case field == ".Node.Platform.OS":
			return "linux"
		case label == "com.docker.stack.namespace":
			return im.steps.stackName()
		case serviceKey(path) == "":
			return found // several services may use a volume or a config, each with its own labels
		case serviceKey(path) == "deploy":
			return found // a label that refers to itself would never end
		}
		return im.serviceLabel(path[1], label)
	})
}

// serviceLabel returns a label that `docker stack deploy` gives a service. As in Swarm, a missing one is empty.
func (im *importer) serviceLabel(service, name string) string {
	definition := mapOf(mapOf(im.project.Model["services"])[service])
	if name == "com.docker.stack.image" {
		return string(im.readString(string(scalar(definition["image"])), []string{"services", service, "image"}))
	}
	labels := mapOf(definition["deploy"])["labels"] // a mapping, or a list of NAME=VALUE
	value := string(scalar(mapOf(labels)[name]))
	entries, _ := labels.([]any)
	for _, entry := range entries {
		if rest, ok := strings.CutPrefix(fmt.Sprint(entry), name+"="); ok {
			value = rest
		}
	}
	return string(im.readString(value, []string{"services", service, "deploy", "labels", name}))
}
