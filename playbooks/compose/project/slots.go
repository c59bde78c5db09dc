package project

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/compose-spec/compose-go/v2/interpolation"
	"github.com/compose-spec/compose-go/v2/tree"
	"github.com/compose-spec/compose-go/v2/types"

	"orch/playbooks/compose"
)

// A slot is a place where a variable may become a param or a secret. It returns the value for the model, and the part
// of the marked string that is in it. If that is empty, the place gets the substituted string.
type slot func(s *substitution, marked string) (value any, stillMarked string)

// slots are the slots of a service, by their paths. compose-go doesn't look into these values, except for ports and
// volumes, which are given to it in a form that it reads in the same way. A * also matches the elements of a list.
var slots = []struct {
	paths string
	slot  slot
}{
	{`image user hostname working_dir command command.[] entrypoint entrypoint.[] healthcheck.test healthcheck.test.[]
	  labels.* deploy.labels.* sysctls.* build.args.* build.target logging.options.*
	  scale deploy.replicas cpus mem_limit mem_reservation shm_size stop_grace_period
	  deploy.resources.*.cpus deploy.resources.*.memory ports.[].published ports.[].target
	  healthcheck.interval healthcheck.timeout healthcheck.start_period healthcheck.retries`, whole},
	{"environment.*", environmentEntry},
	{"ports.[]", shortPort},
	{"volumes.[]", shortVolume},
	{"volumes.[].source", hostPath},
}

type casts = map[tree.Path]interpolation.Cast

// casts returns compose-go's casts together with the slots. ignored are the paths in extensions, such as x-defaults.
func (s *substitution) casts(builtin casts, ignored map[tree.Path]bool) casts {
	all := maps.Clone(builtin)
	add := func(path tree.Path, slot slot) { all[path] = s.slotCast(slot, builtin[path]) }
	for _, group := range slots {
		for _, p := range strings.Fields(group.paths) {
			// compose-go uses any one cast that matches, so ours must replace its own, however it spells the path.
			path := tree.Path("services.*." + p)
			for other := range builtin {
				if path.Matches(other) {
					path = other
				}
			}
			add(path, group.slot)
		}
	}
	add("configs.*.content", whole)
	add("volumes.*.driver_opts.*", whole)
	s.watchSources(all) // it wraps the casts above
	for path := range ignored {
		all[path] = func(value string) (any, error) {
			s.current.ignored = true
			return value, nil
		}
	}
	return all
}

// slotCast returns a cast that offers the current string to a slot. If that keeps no variable, the substituted value
// goes to compose-go's own cast, which may be nil.
func (s *substitution) slotCast(slot slot, builtin interpolation.Cast) interpolation.Cast {
	return func(value string) (any, error) {
		if c := s.current; len(c.uses) > 0 && c.marked != "" {
			if v, stillMarked := slot(s, c.marked); stillMarked != "" {
				c.stillMarked = stillMarked
				return v, nil
			}
		}
		if builtin != nil {
			return builtin(value)
		}
		return value, nil
	}
}

func whole(_ *substitution, marked string) (any, string) { return marked, marked }

// environmentEntry keeps the variables in the value of an entry. In a list element such as ${PREFIX}_URL=x, those in
// the name are substituted, because compose-go merges the entries of several files by their names.
func environmentEntry(s *substitution, marked string) (any, string) {
	if source := s.current.source; s.entries[source] {
		return s.assignment(marked, s.places[source]), marked
	}
	return marked, marked
}

// shortPort keeps the variables that are the numbers of [IP:][PUBLISHED:]TARGET[/PROTOCOL].
func shortPort(s *substitution, marked string) (any, string) {
	const example = "1" // stands in for a required param, so that the rest can be parsed
	parsed, err := types.ParsePortConfig(s.resolve(marked, example))
	if err != nil || len(parsed) != 1 {
		return nil, "" // compose-go reports the error, or expands the range
	}
	p := parsed[0]
	port := map[string]any{"target": int(p.Target), "protocol": p.Protocol, "mode": p.Mode}
	if p.HostIP != "" {
		port["host_ip"] = p.HostIP
	}
	if p.Published != "" {
		port["published"] = p.Published
	}
	if strings.Contains(p.Published, "-") {
		return nil, "" // a range isn't a number
	}
	numbers, _, _ := strings.Cut(marked, "/")
	parts := strings.Split(numbers, ":")
	slices.Reverse(parts) // the optional parts are on the left
	stillMarked := ""
	for i, key := range []string{"target", "published"} {
		if i == len(parts) {
			break
		}
		if s.resolve(parts[i], example) != fmt.Sprint(port[key]) {
			break // a variable holds more than this number, as in PORT=127.0.0.1:80
		}
		if strings.ContainsFunc(parts[i], compose.IsUse) {
			port[key] = parts[i]
			stillMarked += parts[i]
		}
	}
	return port, stillMarked
}

// absolute makes a marked path look absolute to compose-go, which would otherwise take it for the name of a volume. Its
// last rune follows those of all uses, so no path has it. unmark removes it.
const absolute = "/\U0010FFFE"

// hostPath keeps the variables in an absolute path, or in one that starts with a required param.
func hostPath(s *substitution, marked string) (any, string) {
	first, _ := utf8.DecodeRuneInString(marked)
	if !s.isRequired(first) && !path.IsAbs(s.resolve(marked, "")) {
		return nil, ""
	}
	return absolute + marked, marked
}

// shortVolume keeps the variables in the source of SOURCE:TARGET[:OPTIONS], if that is a path on the host.
func shortVolume(s *substitution, marked string) (any, string) {
	source, rest, hasSource := strings.Cut(marked, ":")
	if !hasSource {
		return nil, ""
	}
	if _, stillMarked := hostPath(s, source); stillMarked == "" {
		return nil, "" // the name of a volume or a path of the project decides what the mount becomes
	}
	if strings.Contains(s.resolve(source, ""), ":") {
		return nil, "" // a variable holds more than the source
	}
	return absolute + source + ":" + s.resolve(rest, ""), source
}

// extensionPath returns a pattern for a path in an extension of the project or of one of its objects, or "". Nothing
// reads the variables there, unlike those in orch's own extensions.
func extensionPath(keys []string) tree.Path {
	at := slices.IndexFunc(keys, func(key string) bool { return strings.HasPrefix(key, "x-") })
	isExtension := at == 0 || at == 2 // x-defaults, or services.web.x-notes
	if !isExtension || strings.HasPrefix(keys[at], "x-orch-") {
		return ""
	}
	var p tree.Path // such as services.*.x-notes.*, because compose-go's paths have no indexes of lists
	for i, key := range keys {
		if i != 0 && i != at {
			key = tree.PathMatchAll
		}
		p = p.Next(key)
	}
	return p
}
