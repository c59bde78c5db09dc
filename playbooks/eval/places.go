package eval

import (
	"strconv"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"orch/engine/api"
)

// PlacesFile is appended to the name of a playbook that was made from other files. That file has a line for each line
// of the playbook: the place that it comes from, such as docker-compose.yml:12:5. It is part of the bundle, so that an
// engine's messages name these places, too.
const PlacesFile = ".places"

// places are those of the lines of playbooks that were made from other files, by their names.
type places map[string][]string

// readRootPlaces reads the file of places of the root playbook, and reports whether there is one.
func (e *evaluation) readRootPlaces() bool {
	if e.options.Bundle == nil && e.options.Unsaved == nil {
		return false // somebody wrote the root playbook
	}
	_, err := e.get(e.root + PlacesFile)
	return err == nil
}

// places reads the files of places.
func (e *evaluation) places() places {
	e.readRootPlaces()
	p := places{}
	for id, text := range e.read {
		if of, is := strings.CutSuffix(id, PlacesFile); is && e.read[of] != nil {
			p[of] = strings.Split(string(text), "\n")
		}
	}
	return p
}

// of returns the place of a line of a playbook.
func (p places) of(file string, line int) (string, bool) {
	lines := p[file]
	if line < 1 || line > len(lines) || lines[line-1] == "" {
		return "", false
	}
	return lines[line-1], true
}

// text replaces the playbook's places in an origin.
func (p places) text(origin string) string {
	parts := strings.Split(origin, " > ")
	for i, part := range parts {
		file, line, _ := cutPlace(part)
		if place, ok := p.of(file, line); ok {
			parts[i] = place
		}
	}
	return strings.Join(parts, " > ")
}

// cutPlace splits FILE:LINE:COL. Line and column are 0 if they are missing.
func cutPlace(s string) (file string, line, col int) {
	rest, last := cutNumber(s)
	file, beforeLast := cutNumber(rest)
	if beforeLast == 0 {
		return file, last, 0
	}
	return file, beforeLast, last
}

// cutNumber removes ":NUMBER" from the end of s. If there is none, it returns s and 0.
func cutNumber(s string) (rest string, n int) {
	rest, digits, _ := strings.CutLast(s, ":")
	n, err := strconv.Atoi(digits)
	if err != nil {
		return s, 0
	}
	return rest, n
}

// diagnostics replaces the playbook's places in diagnostics. The lines of the playbook aren't shown then.
func (p places) diagnostics(all []Diagnostic) {
	for i := range all {
		d := &all[i]
		if place, ok := p.of(d.File, d.Line); ok {
			d.File, d.Line, d.Col = cutPlace(place)
			d.Source = ""
		}
		d.Message = p.inMessage(d.Message)
	}
}

// inMessage replaces the places that a message names, such as that of an earlier declaration.
func (p places) inMessage(s string) string {
	if len(p) == 0 {
		return s
	}
	words := strings.Split(s, " ")
	for i, w := range words {
		words[i] = p.text(w)
	}
	return strings.Join(words, " ")
}

// origins replaces the playbook's places in a specification.
func (p places) origins(s *api.StackSpec) {
	if len(p) > 0 && s != nil {
		p.message(s.ProtoReflect())
	}
}

func (p places) message(m protoreflect.Message) {
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case f.Name() == "origin":
			m.Set(f, protoreflect.ValueOfString(p.text(v.String())))
		case f.Kind() != protoreflect.MessageKind || f.IsMap():
			return true // go on with the next field
		case f.IsList():
			for i := range v.List().Len() {
				p.message(v.List().Get(i).Message())
			}
		default:
			p.message(v.Message())
		}
		return true
	})
}
