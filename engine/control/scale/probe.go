package scale

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
)

// ProbeKey is a label for what a probe measures; different probes may have the same one. Operators read it, so it
// leaves out the URL, which may hold a token, unless there is nothing else.
func ProbeKey(p *api.Probe) string {
	what := cmp.Or(p.Query, strings.Join(p.Command, " "), withoutCredentials(p.Url))
	return firstLine(fmt.Sprintf("probe.%s(%q)", p.Type, what))
}

// withoutCredentials returns a URL without its user, password and query. It needn't be valid: a probe's may have
// placeholders.
func withoutCredentials(url string) string {
	url, _, _ = strings.Cut(url, "?")
	scheme, rest, _ := strings.Cut(url, "://")
	if host, _, _ := strings.Cut(rest, "/"); strings.Contains(host, "@") {
		return scheme + "://" + rest[strings.LastIndex(host, "@")+1:]
	}
	return url
}

// ProbeKeys returns the keys of different probes. Those that would be equal are all numbered, so that looking a probe
// up by its ProbeKey never finds the value of another.
func ProbeKeys(probes []*api.Probe) []string {
	keys := make([]string, len(probes))
	total := map[string]int{}
	seen := map[string]int{}
	for i, p := range probes {
		keys[i] = ProbeKey(p)
		total[keys[i]]++
	}
	for i, key := range keys {
		seen[key]++
		if total[key] > 1 {
			keys[i] = fmt.Sprintf("%s #%d", key, seen[key])
		}
	}
	return keys
}

// IsSameProbe reports whether two probes measure the same, wherever they are declared and however they judge it.
func IsSameProbe(a, b *api.Probe) bool {
	measured := func(p *api.Probe) *api.Probe {
		p = proto.CloneOf(p)
		p.Origin = ""
		p.Timeout = nil
		p.Below = nil
		p.Above = nil
		return p
	}
	return proto.Equal(measured(a), measured(b))
}

// targets returns the ids of the services that need a task for a probe of a service's policy to have a value.
func targets(service string, p *api.Probe) (ids []string) {
	if p.Type == api.ProbeExec {
		return []string{service}
	}
	stack, _ := spec.SplitServiceID(service)
	// These are the placeholders in the URL, each of which stands for a service's address.
	for _, u := range api.Urls(p.Url) {
		ids = append(ids, spec.ServiceID(stack, u.Service))
	}
	return ids
}

// NeedsOwnTask reports whether a probe of a service's policy runs in one of the service's tasks, or connects to one.
func NeedsOwnTask(service string, p *api.Probe) bool {
	return slices.Contains(targets(service, p), service)
}
