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
	for name, service := range mapOf(model["services"]) {
		service, _ := service.(map[string]any)
		volumes, _ := service["volumes"].([]any)
		for _, v := range volumes {
			if source, ok := mapOf(v)["source"].(string); ok {
				mapOf(v)["source"] = strings.TrimPrefix(source, absolute)
			}
		}
		// compose-go has merged the lists by their marked strings, so it has missed elements that are only equal once
		// their variables are substituted.
		if ports, ok := service["ports"].([]any); ok {
			service["ports"] = lastOfEach(ports, s.portKey)
		}
		for _, path := range []string{"environment", "labels", "sysctls", "deploy.labels", "build.args"} {
			parent, key := service, path
			if outer, inner, ok := strings.Cut(path, "."); ok {
				parent, key = mapOf(service[outer]), inner
			}
			entries, ok := parent[key].([]any)
			if !ok {
				continue
			}
			for i, x := range entries {
				entry, _ := x.(string)
				if strings.ContainsFunc(entry, compose.IsUse) {
					at := slices.Concat([]string{"services", name}, strings.Split(path, "."), []string{strconv.Itoa(i)})
					entries[i] = s.assignment(entry, ix.place(at))
				} else if path == "environment" && ix.isFilledIn(entry, values) {
					entries[i] = entryName(entry) // so that it may become a param
				}
			}
			parent[key] = lastOfEach(entries, entryName)
		}
	}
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
		return key
	}
	return s.resolve(key, "")
}

// lastOfEach returns a list in which a later element has replaced an earlier one with the same key.
func lastOfEach(all []any, key func(any) string) []any {
	unique, at := all[:0], map[string]int{}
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
