package project

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"orch/playbooks/compose"
)

// unmark completes the work of the slots in a loaded model. values are the project's variables.
func (s *substitution) unmark(model map[string]any, ix *index, values map[string]string) {
	for name, definition := range mapOf(model["services"]) {
		service := mapOf(definition)
		removeAbsoluteMarks(service)

		// compose-go has merged the lists by their marked strings, so it has missed elements that are only equal once
		// their variables are substituted.
		if ports, ok := service["ports"].([]any); ok {
			service["ports"] = lastOfEach(ports, s.portKey)
		}
		ix.restoreBareNames(service, values)
		s.mergeAssignments(ix, service, "services", name, "environment")
		s.mergeAssignments(ix, service, "services", name, "labels")
		s.mergeAssignments(ix, service, "services", name, "sysctls")
		s.mergeAssignments(ix, mapOf(service["deploy"]), "services", name, "deploy", "labels")
		s.mergeAssignments(ix, mapOf(service["build"]), "services", name, "build", "args")
	}
}

// removeAbsoluteMarks removes the prefix that hostPath has put before the sources of mounts.
func removeAbsoluteMarks(service map[string]any) {
	volumes, _ := service["volumes"].([]any)
	for _, v := range volumes {
		if source, ok := mapOf(v)["source"].(string); ok {
			mapOf(v)["source"] = strings.TrimPrefix(source, absolute)
		}
	}
}

// restoreBareNames removes the values that compose-go has filled in for names in environment, so that those may become
// params.
func (ix *index) restoreBareNames(service map[string]any, values map[string]string) {
	entries, _ := service["environment"].([]any)
	for i, x := range entries {
		entry, _ := x.(string)
		if !strings.ContainsFunc(entry, compose.IsUse) && ix.isFilledIn(entry, values) {
			entries[i] = entryName(entry)
		}
	}
}

// mergeAssignments substitutes the names in a list of NAME=VALUE, and keeps the last entry for each. path leads to the
// list, and its last key is in parent.
func (s *substitution) mergeAssignments(ix *index, parent map[string]any, path ...string) {
	key := path[len(path)-1]
	entries, isList := parent[key].([]any)
	if !isList {
		return // Compose substitutes nothing in the keys of a mapping
	}
	for i, x := range entries {
		if entry, _ := x.(string); strings.ContainsFunc(entry, compose.IsUse) {
			at := append(slices.Clip(path), strconv.Itoa(i))
			entries[i] = s.assignment(entry, ix.place(at))
		}
	}
	parent[key] = lastOfEach(entries, entryName)
}

// entryName returns the NAME of NAME=VALUE.
func entryName(entry any) string {
	name, _, _ := strings.Cut(fmt.Sprint(entry), "=")
	return name
}

// isFilledIn reports whether compose-go has made NAME=VALUE from a bare NAME and the project's variables.
func (ix *index) isFilledIn(entry string, values map[string]string) bool {
	name, value, hasValue := strings.Cut(entry, "=")
	if !hasValue || !ix.inherited[name] {
		return false
	}
	projectValue, isSet := values[name]
	return isSet && projectValue == value
}

// assignment substitutes the variables of NAME=VALUE, except for those in the value.
func (s *substitution) assignment(marked string, at compose.Place) string {
	name, _, _ := strings.Cut(marked, "=")
	if strings.Contains(s.resolve(name, ""), "=") {
		name = marked // a variable holds both the name and the start of the value, so everything is substituted
	}
	for _, r := range name {
		if i := compose.UseIndex(r); compose.IsUse(r) && i < len(s.uses) {
			s.substituted = append(s.substituted, compose.Substituted{Use: s.uses[i], Place: at})
		}
	}
	return s.resolve(name, "") + marked[len(name):]
}

// portKey is what makes two ports the same for compose-go (override/uncity.go), with the values of variables.
func (s *substitution) portKey(port any) string {
	m, _ := port.(map[string]any)
	key := fmt.Sprintf("%v %v %v %v",
		cmp.Or(m["host_ip"], "0.0.0.0"), m["published"], m["target"], cmp.Or(m["protocol"], "tcp"))
	if strings.ContainsFunc(key, s.isRequired) {
		return key // two params without values may get different ones
	}
	return s.resolve(key, "")
}

// lastOfEach returns a list in which a later element has replaced an earlier one with the same key.
func lastOfEach(all []any, key func(any) string) []any {
	unique := all[:0]
	at := map[string]int{}
	for _, x := range all {
		k := key(x)
		if i, seen := at[k]; seen {
			unique[i] = x
		} else {
			at[k] = len(unique)
			unique = append(unique, x)
		}
	}
	return unique
}
