package project

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"orch/playbooks/compose"
)

// compose-go only applies !reset to the keys of a mapping. But environment, labels and similar keys may be lists of
// NAME=VALUE, and merging two mappings makes them such a list too (docker/compose#11816). The entry then stays, as it
// does in Compose. Removing it would restart the tasks of an unchanged project, so it only gets a note.

// setting is a place where a file sets or resets a key of a mapping, or a name in a list.
type setting struct {
	parent  []string // the path of the mapping or list
	name    string
	place   compose.Place
	isReset bool
}

// recordSetting records that a file gives a value to a name in parent.
func (ix *index) recordSetting(parent []string, name string, at compose.Place, value *yaml.Node) {
	isReset := cmp.Or(value.Alias, value).Tag == "!reset"
	ix.settings = append(ix.settings, setting{parent: parent, name: name, place: at, isReset: isReset})
}

// ignoredResets returns a note for each !reset whose entry is still in the merged model.
func (ix *index) ignoredResets(model map[string]any) (notes []compose.Note) {
	resets := map[string]setting{}
	for _, s := range ix.settings {
		path := strings.Join(s.parent, compose.Separator) + compose.Separator + s.name
		if s.isReset {
			resets[path] = s
		} else {
			delete(resets, path) // a later file may set the name again
		}
	}
	for _, path := range slices.Sorted(maps.Keys(resets)) {
		s := resets[path]
		hasName := func(entry any) bool { return entryName(entry) == s.name }
		if slices.ContainsFunc(listAt(model, s.parent), hasName) {
			text := fmt.Sprintf("%s keeps %s, because Compose ignores !reset for an entry of a list or of merged "+
				"mappings: write `%s: !override` with only the entries that you want",
				strings.Join(s.parent, "."), s.name, s.parent[len(s.parent)-1])
			notes = append(notes, compose.Note{Place: s.place, Text: text})
		}
	}
	return notes
}

// listAt returns the list that keys lead to, or nil.
func listAt(v any, keys []string) []any {
	for _, key := range keys {
		v = mapOf(v)[key]
	}
	list, _ := v.([]any)
	return list
}
