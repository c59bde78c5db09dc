package spec

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"orch/engine/api"
)

// Limits of the paths that autoscale ignores, which are part of every node's endpoint table.
const (
	maxIgnoredPaths = 32
	maxIgnoredPath  = 256 // bytes
)

// AutoscaleConflict returns which parameter of autoscale() no service could have, why, and what to do about it. why
// is "" if all are valid.
func AutoscaleConflict(a *api.AutoscaleSpec) (param, why string) {
	switch {
	case a.Min < 0:
		return "min", fmt.Sprintf("min is %d, less than 0", a.Min)
	case a.Max < 1:
		return "max", fmt.Sprintf("max is %d, but must be at least 1: for a service without tasks, write replicas = 0",
			a.Max)
	case a.Min > a.Max:
		return "min", fmt.Sprintf("min is %d, more than max, which is %d: lower min or raise max", a.Min, a.Max)
	case a.Max > MaxTasks:
		return "max", fmt.Sprintf("max is %d, more than the %d tasks that one service may have", a.Max, MaxTasks)
	case a.Policy == "" && a.Max > FirstCount(a):
		return "max", fmt.Sprintf("max is %d, but nothing raises the count above %d: add requests or policy, "+
			"or set max = %[2]d", a.Max, FirstCount(a))
	case a.Policy == "" && a.ParamsJson != "":
		return "params", "params_json has arguments for a policy, but no policy is set: remove it, or set policy"
	case a.Policy != "" && !isFunctionID(a.Policy):
		return "policy", fmt.Sprintf("policy %q is not of the form FILE:FUNCTION, such as %s", a.Policy, ByRequests)
	case a.ParamsJson != "" && !isJSONObject(a.ParamsJson):
		return "params", `params_json must be a JSON object, such as {"target": 70}`
	case a.SleepAfter != nil && a.Min > 0:
		return "sleep_after", fmt.Sprintf("a service with min = %d never sleeps: set min = 0, or leave out sleep_after",
			a.Min)
	case a.DownAfter.AsDuration() < 0:
		return "down_after", "down_after is less than 0"
	case a.SleepAfter.AsDuration() < 0:
		return "sleep_after", "sleep_after is less than 0"
	case a.WarmUp.AsDuration() < 0:
		return "warm_up", "warm_up is less than 0"
	case len(a.Ignore) > maxIgnoredPaths:
		return "ignore", fmt.Sprintf("ignore has %d paths, more than %d: list only those that monitors request",
			len(a.Ignore), maxIgnoredPaths)
	}
	isSpecial := func(r rune) bool { return strings.ContainsRune("?#* ", r) || !unicode.IsPrint(r) }
	for _, path := range a.Ignore {
		if len(path) > maxIgnoredPath {
			return "ignore", fmt.Sprintf("ignore has a path of %d bytes, more than %d", len(path), maxIgnoredPath)
		}
		if !strings.HasPrefix(path, "/") || strings.ContainsFunc(path, isSpecial) {
			return "ignore", fmt.Sprintf(`ignore has the invalid path %q: write a whole path such as "/health", `+
				"without a query, wildcards or spaces", path)
		}
	}
	return "", ""
}

// isFunctionID reports whether a text has the form FILE:FUNCTION.
func isFunctionID(id string) bool {
	file, function, _ := strings.CutLast(id, ":")
	return file != "" && function != ""
}

func isJSONObject(text string) bool {
	var fields map[string]any
	err := json.Unmarshal([]byte(text), &fields)
	return err == nil && fields != nil // "null" is no error, but leaves the map nil
}

// checkAutoscale checks whether a service can have its autoscale.
func (v *validator) checkAutoscale(s *api.ServiceSpec) {
	a := s.Autoscale
	if a == nil {
		return
	}
	refuse := func(format string, args ...any) {
		v.problem(cmp.Or(a.Origin, s.Origin), "service %q: %s", s.Name, fmt.Sprintf(format, args...))
	}
	switch _, why := AutoscaleConflict(a); {
	case s.Mode != api.ModeReplicated:
		refuse(`autoscale sets a number of replicas, so it needs mode "replicated", not %q`, s.Mode)
	case why != "":
		refuse("autoscale: %s", why)
	case a.Policy == ByRequests && !GetsRequests(s):
		refuse("autoscale counts requests from outside the cluster, but the service has no route and no published " +
			"tcp or http port behind the ingress: add one, or use a policy such as by_cpu")
	case len(a.Ignore) > 0 && !getsHTTP(s):
		refuse("autoscale ignores paths, but the ingress sees no HTTP requests for the service: add a route or " +
			`publish a port of protocol "http", or leave out ignore`)
	case bypassedPort(s) != 0:
		refuse("its process listens on the published port %d itself, so the ingress can't count or hold its requests: "+
			"publish another port than the target, or use a route", bypassedPort(s))
	case a.Max > 1:
		// Data only lets the service scale if the stack has chosen how many copies it has.
		if undecided := slices.DeleteFunc(v.dataOf(s), v.hasChosenCopies); len(undecided) > 0 {
			kind := "volume"
			if undecided[0].Kind == api.VolumeFolder {
				kind = "folder"
			}
			refuse("its %s %q stays on one node, so it may only sleep: write autoscale(min = 0, max = 1), or set "+
				"pin = False if its tasks don't need the same data; to scale it, set "+
				`copies = "one" to run all tasks on one node with the same files, or copies = "per_node" for `+
				"separate copies", kind, undecided[0].Name)
		}
	}
}

// bypassedPort returns a port of the ingress that the service's tasks take for themselves on their nodes, or 0.
func bypassedPort(s *api.ServiceSpec) uint32 {
	for _, p := range s.Ports {
		isOwn := func(h *api.HostPort) bool {
			isSameTransport := (h.Protocol == api.ProtocolUDP) == (p.Protocol == api.ProtocolUDP) // all others use TCP
			return isSameTransport && h.Port == p.Publish
		}
		if isBehindIngress(p) && slices.ContainsFunc(s.Task.GetHostPorts(), isOwn) {
			return p.Publish
		}
	}
	return 0
}

// getsHTTP reports whether the ingress sees the paths of some requests for a service.
func getsHTTP(s *api.ServiceSpec) bool {
	return slices.ContainsFunc(s.Routes, SeesRequests) || slices.ContainsFunc(s.Ports, func(p *api.PortSpec) bool {
		return isBehindIngress(p) && p.Protocol == api.ProtocolHTTP
	})
}
