package compose

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Swarm's templates are defined by Context in moby/swarmkit's template/context.go, and their places by
// ExpandContainerSpec in template/expand.go.

// perTaskKeys are the keys of a service in which orch fills in templates.
var perTaskKeys = strings.Fields("hostname environment env_file volumes networks labels deploy command entrypoint")

// takesTemplates reports whether templates at a path can be filled in. Elsewhere, as in a health check or in the tag of
// a log driver, both Compose and Swarm leave them as they are.
func takesTemplates(path []string) bool {
	return len(path) < 3 || path[0] != "services" || slices.Contains(perTaskKeys, path[2])
}

// noteTemplate says that a template at a path is filled in, unless it can't be meant for the program.
func (im *importer) noteTemplate(path []string) {
	if _, set := im.isVerbatim(path); !set && len(path) > 2 && path[2] != "hostname" && path[2] != "volumes" &&
		path[0] != "volumes" {
		im.note(path, "templates such as {{.Service.Name}} are filled in for each task, as in Swarm: set %s to "+
			"true if they are meant for the program, or to false to hide this note", verbatimKey)
	}
}

// constantTemplate matches the templates that are the same for all tasks: a service's label or ID, and the system.
var constantTemplate = regexp.MustCompile(`{{\s*(?:index\s+\.Service\.Labels\s+["\x60]([^"\x60]+)["\x60]|` +
	`\.Service\.Labels\.(\w+)|(\.Service\.ID|\.Node\.Platform\.OS))\s*}}`)

// fillConstants replaces the templates in s, the string at a path, whose values the project has.
func (im *importer) fillConstants(s string, path []string) string {
	return constantTemplate.ReplaceAllStringFunc(s, func(found string) string {
		m := constantTemplate.FindStringSubmatch(found)
		label, value := cmp.Or(m[1], m[2]), ""
		switch {
		case m[3] == ".Service.ID":
			value = "{{.Service.Name}}" // orch's services have no other ID
		case m[3] != "":
			value = "linux"
		case label == "com.docker.stack.namespace":
			value = im.stack()
		case len(path) > 2 && path[0] == "services" && path[2] != "deploy": // a label can't refer to labels
			value = im.serviceLabel(path[1], label)
		default:
			return found // several services may use a volume
		}
		return value
	})
}

// serviceLabel returns a label that `docker stack deploy` gives a service. As in Swarm, a missing one is empty.
func (im *importer) serviceLabel(service, name string) string {
	definition := mapOf(mapOf(im.project.Model["services"])[service])
	value, at := definition["image"], []string{"services", service, "image"}
	if name != "com.docker.stack.image" {
		labels := mapOf(definition["deploy"])["labels"]
		value, at = mapOf(labels)[name], []string{"services", service, "deploy", "labels", name}
		list, _ := labels.([]any)
		for _, entry := range list {
			if rest, ok := strings.CutPrefix(fmt.Sprint(entry), name+"="); ok {
				value = rest
			}
		}
	}
	return string(im.readString(string(scalar(value)), at))
}
