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
type slot func(s *substitution, marked string) (value any, kept string)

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
func (s *substitution) casts(own casts, ignored map[tree.Path]bool) casts {
	all := maps.Clone(own)
	add := func(path tree.Path, slot slot) {
		// compose-go uses any one cast that matches, so ours replaces its own, and calls that where it keeps nothing.
		all[path] = func(value string) (any, error) {
			if c := s.current; len(c.uses) > 0 && c.marked != "" {
				if v, kept := slot(s, c.marked); kept != "" {
					c.kept = kept
					return v, nil
				}
			}
			if own[path] != nil {
				return own[path](value)
			}
			return value, nil
		}
	}
	for _, group := range slots {
		for _, p := range strings.Fields(group.paths) {
			path := tree.Path("services.*." + p)
			for other := range own {
				if path.Matches(other) {
					path = other
				}
			}
			add(path, group.slot)
		}
	}
	add("configs.*.content", whole)
	add("volumes.*.driver_opts.*", whole)
	s.watchSources(all)
	for path := range ignored {
		all[path] = func(value string) (any, error) {
			s.current.ignored = true
			return value, nil
		}
	}
	return all
}

func whole(_ *substitution, marked string) (any, string) { return marked, marked }

// environmentEntry keeps the variables of a value. compose-go merges files by the names, so those get their values.
func environmentEntry(s *substitution, marked string) (any, string) {
	if source := s.current.source; s.entries[source] {
		return s.assignment(marked, s.places[source]), marked
	}
	return marked, marked
}

// shortPort keeps the variables that are the numbers of [IP:][PUBLISHED:]TARGET[/PROTOCOL].
func shortPort(s *substitution, marked string) (any, string) {
	const example = "1"
	parsed, err := types.ParsePortConfig(s.resolve(marked, example))
	if err != nil || len(parsed) != 1 {
		return nil, ""
	}
	p, kept := parsed[0], ""
	port := map[string]any{"target": int(p.Target), "protocol": p.Protocol, "mode": p.Mode}
	if p.HostIP != "" {
		port["host_ip"] = p.HostIP
	}
	if p.Published != "" {
		port["published"] = p.Published
	}
	numbers, _, _ := strings.Cut(marked, "/")
	parts := strings.Split(numbers, ":")
	slices.Reverse(parts)
	for i, key := range []string{"target", "published"}[:min(2, len(parts))] {
		if s.resolve(parts[i], example) != fmt.Sprint(port[key]) || strings.Contains(p.Published, "-") {
			break
		}
		if strings.ContainsFunc(parts[i], compose.IsUse) {
			port[key], kept = parts[i], kept+parts[i]
		}
	}
	return port, kept
}

// absolute makes a marked path look absolute to compose-go. unmark removes it.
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
	source, rest, ok := strings.Cut(marked, ":")
	if _, kept := hostPath(s, source); !ok || kept == "" || strings.Contains(s.resolve(source, ""), ":") {
		return nil, ""
	}
	return absolute + source + ":" + s.resolve(rest, ""), source
}

// extensionPath returns a pattern for a path in an extension of the project or of one of its objects, or "". Nothing
// reads the variables there, unlike those in orch's own extensions.
func extensionPath(keys []string) tree.Path {
	at := slices.IndexFunc(keys, func(key string) bool { return strings.HasPrefix(key, "x-") })
	if at != 0 && at != 2 || strings.HasPrefix(keys[at], "x-orch-") {
		return ""
	}
	var p tree.Path
	for i, key := range keys {
		if i != 0 && i != at {
			key = tree.PathMatchAll
		}
		p = p.Next(key)
	}
	return p
}
