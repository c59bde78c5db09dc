package compose

import (
	"slices"
	"strings"
)

// A key path leads to a value of the project, as in [services web volumes 0]. It starts with a section, the name of a
// definition in that section, and a key of that definition.

func below(path []string, name string) []string { return append(slices.Clip(path), name) }

func lastKey(path []string) string { return path[len(path)-1] }

// isDefinitionIn reports whether a path is that of a definition in a section, such as [volumes data].
func isDefinitionIn(section string, path []string) bool { return len(path) == 2 && path[0] == section }

// serviceKey returns the key of a service that a path leads to or through, such as "volumes", or "" if there is none.
func serviceKey(path []string) string {
	if len(path) < 3 || path[0] != "services" {
		return ""
	}
	return path[2]
}

// isMountPath reports whether a path is that of an element of a service's volumes.
func isMountPath(path []string) bool { return len(path) == 4 && serviceKey(path) == "volumes" }

func isBuild(path []string) bool { return len(path) > 2 && path[2] == "build" }

// defined returns what the project says about a path such as volumes, data.
func (im *importer) defined(path []string) any {
	v := any(im.model)
	for _, name := range path {
		v = mapOf(v)[name]
	}
	return v
}

// place returns the place of a path, or of the nearest one above it that has a place.
func (im *importer) place(path []string) Place {
	for n := len(path); n > 0; n-- {
		if p, ok := im.project.Places[strings.Join(path[:n], Separator)]; ok {
			return p
		}
	}
	if len(im.project.Files) > 0 {
		return Place{File: im.project.Files[0]}
	}
	return Place{}
}

// shown returns a path for messages, such as web.ports.
func shown(path []string) string {
	if len(path) > 1 && path[0] == "services" {
		path = path[1:]
	}
	return strings.Join(path, ".")
}

// ownKey returns the path of a key in its service, such as volumes.bind.
func ownKey(path []string) string {
	if len(path) > 2 && path[0] == "services" {
		path = path[2:]
	}
	return strings.Join(path, ".")
}

// isTopOrDefinition reports whether a path is that of the project as a whole, or of a definition in any section.
func isTopOrDefinition(path []string) bool { return len(path) == 0 || len(path) == 2 }
