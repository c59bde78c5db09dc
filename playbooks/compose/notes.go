package compose

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"orch/internal/prose"
)

// noteKey identifies a note, which any number of services may share.
type noteKey struct {
	text       string
	ofServices bool
}

// mention says that the note with an index names a service.
type mention struct {
	note    int
	service string
}

// note makes a note. What is the same for several services is one note, which names them.
func (im *importer) note(path []string, format string, args ...any) {
	service := ""
	if len(path) > 1 && path[0] == "services" {
		service = path[1]
	}
	key := noteKey{text: fmt.Sprintf(format, args...), ofServices: service != ""}
	i, exists := im.noted[key]
	if !exists {
		i = len(im.notes)
		im.noted[key] = i
		im.notes = append(im.notes, Note{Place: im.place(path), Text: key.text})
	}
	if service != "" && !im.mentioned[mention{i, service}] {
		im.mentioned[mention{i, service}] = true
		im.notes[i].services = append(im.notes[i].services, service)
	}
}

// todo makes a note and a comment in the playbook: what orch can't do, and what a person has to decide.
func (im *importer) todo(path []string, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	about := shown(path[:min(2, len(path))]) // the service or the object
	im.notes = append(im.notes, Note{Place: im.place(path), Text: "to do: " + about + ": " + text, Todo: true})
	if len(path) > 1 && im.byName[path[1]] != nil && path[0] == "services" {
		s := im.byName[path[1]]
		s.comments = append(s.comments, "TODO(you): "+text)
	}
}

// refuse reports what would lose data or run wrongly if it were left out. An import makes it a comment instead, as
// somebody can still edit that playbook.
func (im *importer) refuse(path []string, format string, args ...any) {
	if im.options.Deploy {
		im.problem(path, "%s: %s", shown(path[:min(2, len(path))]), fmt.Sprintf(format, args...))
		return
	}
	im.todo(path, format, args...)
}

// reportMissing reports a file that doesn't exist. what says what it is for, in the playbook.
func (im *importer) reportMissing(path []string, file, what string) {
	if im.options.Deploy {
		im.problem(path, "%s is missing: create it", file)
		return
	}
	im.todo(path, "%s is missing: %s", file, what)
}

// problem records an error. The translation goes on, so that one import reports all errors.
func (im *importer) problem(path []string, format string, args ...any) {
	im.problems = append(im.problems, Note{Place: im.place(path), Text: fmt.Sprintf(format, args...)})
}

// reportUnhandled reports a key that the table has, but the importer doesn't carry over.
func (im *importer) reportUnhandled(path []string) {
	im.problem(path, "%s: this key can't be imported yet", shown(path))
}

// sortedNotes returns notes in the order of their places, each once.
func sortedNotes(all []Note) []Note {
	slices.SortStableFunc(all, func(a, b Note) int { return comparePlaces(a.Place, b.Place) })
	type key struct {
		place Place
		text  string
	}
	seen := map[key]bool{}
	unique := all[:0]
	for _, n := range all {
		if !seen[key{n.Place, n.Text}] {
			seen[key{n.Place, n.Text}] = true
			unique = append(unique, n)
		}
	}
	return unique
}

func comparePlaces(a, b Place) int {
	return cmp.Or(cmp.Compare(a.File, b.File), a.Line-b.Line, a.Col-b.Col)
}

// shortList returns at most four words as text: a, b, c and 5 others.
func shortList(words []string, others string) string {
	if n := len(words); n > 4 {
		return fmt.Sprintf("%s and %d %s", strings.Join(words[:3], ", "), n-3, others)
	}
	return prose.List(words)
}
