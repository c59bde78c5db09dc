package project

import (
	"context"
	"fmt"
	"path"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/tree"

	"orch/playbooks/compose"
)

const shortMount = "services.*.volumes.[]"

// sourcePaths are the places that decide which data a mount has.
var sourcePaths = []tree.Path{
	shortMount, shortMount + ".source", "volumes.*.name", "volumes.*.external.name", "volumes.*.driver_opts.*",
}

// tracer, followed by an index of substitution.unset, replaces a source that has an unset variable.
const tracer = "/orch-unset-source-"

// watchSources extends casts so that they record the unset variables in the sources of mounts.
func (s *substitution) watchSources(all casts) {
	for _, at := range sourcePaths {
		cast := all[at]
		all[at] = func(value string) (any, error) {
			if traced := s.recordUnset(at); traced != "" {
				return traced, nil
			}
			if cast == nil {
				return value, nil
			}
			return cast(value)
		}
	}
}

// recordUnset records the unset variables in the source that the current string has. While tracing, it stops at the
// first one and returns the string with a tracer as its source. Otherwise, it returns "".
func (s *substitution) recordUnset(at tree.Path) (traced string) {
	source := s.current.marked
	rest := ""
	if at == shortMount {
		source, rest = s.cutSource(source)
	}
	for _, u := range s.current.uses {
		gap, isIncomplete := s.unsetVariable(u)
		isInSource := strings.ContainsRune(source, s.runes[u])
		if !isIncomplete || !isInSource {
			continue
		}
		gap.Name = u.Name // the variable in the source, which an env file may have built from the unset one
		s.unset = append(s.unset, gap)
		if s.trace {
			return tracer + strconv.Itoa(len(s.unset)-1) + rest
		}
	}
	return ""
}

// unsetVariable returns the unset variable that leaves a use in the current string incomplete, if there is one.
func (s *substitution) unsetVariable(u compose.Use) (compose.Substituted, bool) {
	if u.Unset != "" && s.run { // otherwise it becomes a required param
		return compose.Substituted{Use: u, Place: s.places[s.current.source]}, true
	}
	return s.gaps.behind(u, s.current.mapping)
}

// cutSource splits a marked SOURCE:TARGET[:OPTIONS] before its first colon, which may be in the value of a variable.
// The source keeps its marks. Without a colon, the mount is an anonymous volume, and both results are empty.
func (s *substitution) cutSource(marked string) (source, rest string) {
	for i, r := range marked {
		if colon := strings.IndexByte(s.resolve(string(r), ""), ':'); colon >= 0 {
			return marked[:i+len(string(r))], s.resolve(marked[i:], "")[colon:]
		}
	}
	return "", ""
}

// unsetSources returns compose.Project.Unset. Variables are substituted before overrides, includes and extends decide
// which mounts a service has. So it loads the project again with tracers, and looks where those end up.
func (s *substitution) unsetSources(
	ctx context.Context, ix *index, files []string, values map[string]string,
) (map[compose.SourceKey]compose.Substituted, error) {
	s = &substitution{
		run: s.run, gaps: s.gaps, trace: true, places: ix.variables, entries: ix.entries, runes: map[compose.Use]rune{},
	}
	model, err := load(ctx, ix, files, values, s)
	if err != nil {
		return nil, s.explain(ix, err)
	}
	found := map[compose.SourceKey]compose.Substituted{}
	recordTracer := func(key compose.SourceKey, source any) {
		number, isTracer := strings.CutPrefix(fmt.Sprint(source), tracer)
		if !isTracer {
			return
		}
		if i, err := strconv.Atoi(number); err == nil && i >= 0 && i < len(s.unset) {
			found[key] = s.unset[i]
		}
	}
	for name, service := range mapOf(model["services"]) {
		mounts, _ := mapOf(service)["volumes"].([]any)
		for _, m := range mounts {
			target := path.Clean(fmt.Sprint(mapOf(m)["target"]))
			recordTracer(compose.SourceKey{Service: name, Key: target}, mapOf(m)["source"])
		}
	}
	for name, v := range mapOf(model["volumes"]) { // compose-go has turned external.name into name
		recordTracer(compose.SourceKey{Volume: name, Key: "name"}, mapOf(v)["name"])
		recordTracer(compose.SourceKey{Volume: name, Key: "device"}, mapOf(mapOf(v)["driver_opts"])["device"])
	}
	return found, nil
}

func mapOf(v any) map[string]any {
	m, _ := v.(map[string]any)
	return m
}
