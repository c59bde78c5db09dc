package compose

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// This file reads the mappings, lists and scalars of the project's model.

// keysInOrder returns the keys of a mapping in the order of the files. Keys without their own place are sorted by name.
func (im *importer) keysInOrder(path []string, m map[string]any) []string {
	keys := slices.Sorted(maps.Keys(m))
	if len(keys) < 2 {
		return keys
	}
	places := make(map[string]Place, len(keys))
	for _, key := range keys {
		places[key] = im.place(below(path, key))
	}
	slices.SortStableFunc(keys, func(a, b string) int {
		x, y := places[a], places[b]
		if x.File != y.File {
			return cmp.Compare(slices.Index(im.project.Files, x.File), slices.Index(im.project.Files, y.File))
		}
		return cmp.Or(x.Line-y.Line, x.Col-y.Col)
	})
	return keys
}

// supportedKeys yields the keys of a mapping that have a counterpart in a playbook, in the order of the file. It
// reports the other keys as the table in support.go says.
func (im *importer) supportedKeys(path []string, v any) func(yield func(string, any) bool) {
	m := mapOf(v)
	return func(yield func(string, any) bool) {
		for _, key := range im.keysInOrder(path, m) {
			if im.checkKey(below(path, key), m[key]) && !yield(key, m[key]) {
				return
			}
		}
	}
}

// noteUnsupportedKeys makes the notes of supportedKeys for a mapping whose other keys aren't needed.
func (im *importer) noteUnsupportedKeys(path []string, v any) {
	for _, key := range im.keysInOrder(path, mapOf(v)) {
		im.checkKey(below(path, key), mapOf(v)[key])
	}
}

// checkKey reports whether the key at a path has to be translated. If it can't be, it makes a note or a problem.
func (im *importer) checkKey(at []string, value any) bool {
	key := lastKey(at)
	if strings.HasPrefix(key, "x-") {
		return false // orch's own extensions are read where they apply, and others have no meaning
	}
	name, _ := pattern(at)
	row := rows[name]
	switch {
	case row == nil:
		im.problem(at, "orch doesn't know the key %q", key)
	case row.Outcome == Refused:
		im.problem(at, "%s can't be imported: %s", shown(at), row.Text)
	case isUnset(value):
		return false
	case row.Outcome == Ignored:
		isHarmless := slices.Contains(harmlessKeys, key) || slices.Contains(usual[name], string(scalar(value)))
		if !isHarmless {
			im.note(at, "%s is left out: %s", ownKey(at), row.Text)
		}
	case name == subpathKey: // without it, services that are meant to have separate folders would write to one
		im.refuse(at, "%s: %s", key, row.Text)
	case row.Outcome == Todo:
		im.todo(at, "%s: %s", key, row.Text)
	default:
		return true
	}
	return false
}

// usual are values of ignored keys that ask for what tasks have anyway.
var usual = map[string][]string{"networks.*.driver": {"bridge", "overlay"}}

// harmlessKeys are ignored keys that make no difference to a running task on Linux, so a note would only hide others.
var harmlessKeys = strings.Fields(`attach develop consistency cpu_percent credential_spec isolation labels provenance
	sbom start_interval capabilities`)

// isUnset reports whether a key has no effect: it is null, false or empty.
func isUnset(v any) bool {
	switch v := v.(type) {
	case nil:
		return true
	case bool:
		return !v
	case text:
		return v == ""
	case []any:
		return len(v) == 0
	case map[string]any:
		return len(v) == 0
	}
	return false
}

// listOf returns the elements of a list, or the only one of a value that may stand for a list.
func listOf(v any) []any {
	switch v := v.(type) {
	case nil:
		return nil
	case []any:
		return v
	}
	return []any{v}
}

// mapOf returns nil for a value that is no mapping.
func mapOf(v any) map[string]any {
	m, _ := v.(map[string]any)
	return m
}

// scalar returns a value of the project as a text.
func scalar(v any) text {
	switch v := v.(type) {
	case nil:
		return ""
	case text:
		return v
	}
	return text(fmt.Sprint(v))
}

// pair is an entry of a key such as environment or labels.
type pair struct {
	name  string
	value *text // nil: the name stands alone
	path  []string
}

// isDigits reports whether s has nothing but digits, as the index of a list in a key path does.
func isDigits(s string) bool { return strings.Trim(s, "0123456789") == "" }

// pairs returns the entries of a mapping, or of a list of NAME=VALUE. The value is nil for a NAME alone.
func (im *importer) pairs(path []string, v any) (all []pair) {
	switch v := v.(type) {
	case map[string]any:
		for _, k := range im.keysInOrder(path, v) {
			p := pair{name: k, path: below(path, k)}
			if v[k] != nil {
				p.value = new(scalar(v[k]))
			}
			all = append(all, p)
		}
	case []any:
		for i, x := range v {
			name, value, found := strings.Cut(string(scalar(x)), "=")
			p := pair{name: name, path: below(path, fmt.Sprint(i))}
			if found {
				p.value = new(text(value))
			}
			all = append(all, p)
		}
	}
	return all
}

func valueOrEmpty(p pair) text {
	if p.value == nil {
		return ""
	}
	return *p.value
}

func (im *importer) dict(at []string, v any) node {
	var d dict
	for _, p := range im.pairs(at, v) {
		if p.value != nil {
			d = append(d, part{key: text(p.name), value: *p.value, at: im.place(p.path)})
		}
	}
	return unlessEmpty(d)
}
