package confine

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
)

// Reaches returns the parts of a stack that reach a host, another stack or an outside address, by service. A Reach
// without a grant can't be allowed. reserved are the ports of this cluster's routes and engines, which need a grant in
// addition to nodePorts and those below 1024.
func Reaches(s *api.StackSpec, reserved ...uint32) []*api.Reach {
	f := newFinder(s)
	references := spec.References(s)
	for _, svc := range s.GetServices() {
		f.service, f.origin = svc.Name, svc.Origin
		f.scanPorts(svc, reserved)
		f.scanTask(svc.Task)
		f.scanImages(currentOrigin, svc.Task)
		f.scanLabels(currentOrigin, svc.Labels)
		f.scanAliases(svc)
		f.scanOutbound(svc)
		for _, r := range references {
			if r.Service == svc.Name {
				f.addReference(r.Origin, r.To)
			}
		}
	}
	f.scanUnusedDeclarations()
	return f.all
}

// scanUnusedDeclarations checks the networks, volumes and secrets that no task has used, and all configs. They count as
// well: routes and notify() read secrets, and a subnet is reserved at once.
func (f *finder) scanUnusedDeclarations() {
	s := f.stack
	f.service, f.origin = "", s.GetOrigin()
	for _, n := range s.GetNetworks() {
		if !f.scanned[n] {
			f.scanNetwork(n)
		}
	}
	for _, v := range s.GetVolumes() {
		if !f.scanned[v] {
			f.scanVolume(v)
		}
	}
	for _, x := range s.GetSecrets() {
		if !f.scanned[x] {
			f.scanSecret(x)
		}
	}
	for _, c := range s.GetConfigs() {
		if c.External {
			f.add(c.Origin, noGrant, "uses the external config %q", c.Name)
		}
	}
}

// TaskReaches returns what a program reaches from inside a task of a stack's service.
func TaskReaches(s *api.StackSpec, service string, t *api.TaskSpec) []*api.Reach {
	f := newFinder(s)
	f.service, f.origin = service, spec.Find(s.GetServices(), service).GetOrigin()
	f.scanTask(t)
	return f.all
}

// VolumeReaches returns what a volume of a stack reaches.
func VolumeReaches(s *api.StackSpec, v *api.VolumeSpec) []*api.Reach {
	f := newFinder(s)
	f.scanVolume(v)
	return f.all
}

// Grants returns the grants that allow reaches, sorted and without duplicates.
func Grants(reaches []*api.Reach) []string {
	var all []string
	for _, r := range reaches {
		if r.Grant != "" {
			all = append(all, r.Grant)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// finder collects the reaches of a stack.
type finder struct {
	stack           *api.StackSpec
	service, origin string       // of the part that is being examined
	scanned         map[any]bool // networks, volumes and secrets
	seen            map[reachKey]*api.Reach
	all             []*api.Reach
}

// reachKey identifies the reaches that are listed only once.
type reachKey struct {
	service string
	subject string // the grant, or the description if there is no grant
}

func newFinder(s *api.StackSpec) *finder {
	return &finder{stack: s, scanned: map[any]bool{}, seen: map[reachKey]*api.Reach{}}
}

const (
	// currentOrigin is the origin of a part without a line of its own in the playbook. It gets the finder's origin.
	currentOrigin = ""
	// noGrant is the grant of a reach that nothing can allow.
	noGrant = ""
)

// add records a reach and returns it. origin is its place in the playbook, grant is what would allow it, and the rest
// describes it. If the service already has a reach with that grant, add returns the earlier one.
func (f *finder) add(origin, grant, format string, args ...any) *api.Reach {
	grant, err := ParseGrant(grant)
	// The value comes from an untrusted playbook. If it is invalid, nothing allows it. The same goes for one that ends
	// in *: an admin who pasted that grant would allow a whole pattern instead of this one value.
	if err != nil || strings.HasSuffix(grant, "*") {
		grant = noGrant
	}
	what := fmt.Sprintf(format, args...)
	key := reachKey{f.service, cmp.Or(grant, what)}
	if f.seen[key] == nil {
		f.seen[key] = &api.Reach{Grant: grant, Service: f.service, What: what, Origin: cmp.Or(origin, f.origin)}
		f.all = append(f.all, f.seen[key])
	}
	return f.seen[key]
}

// fillNames replaces the placeholders for the names of the stack and the service. The playbook's author chooses those
// names, so a grant for a path with such a placeholder would let the author choose the folder.
func (f *finder) fillNames(text string) string {
	text = strings.ReplaceAll(text, api.TaskPlaceholder("stack"), f.stack.GetName())
	if f.service == "" {
		return text
	}
	return strings.ReplaceAll(text, api.TaskPlaceholder("service"), f.service)
}

func keys(m map[string]string) []string { return slices.Sorted(maps.Keys(m)) }

// scanSecret checks a secret. s is nil if a task names one that the stack doesn't declare.
func (f *finder) scanSecret(s *api.SecretSpec) {
	f.scanned[s] = true
	if spec.IsClusterSecret(s) {
		f.add(s.Origin, "secret:"+s.Name, "reads the cluster's secret %q", s.Name)
	}
}

// descriptiveLabels are the prefixes of the labels with a namespace that no program acts on.
var descriptiveLabels = []string{"org.opencontainers.", "org.label-schema.", "app.kubernetes.io/", "com.example."}

// scanLabels checks labels that Docker shows to other programs, such as Traefik. These use a namespace with a dot,
// except for caddy-docker-proxy ("caddy", "caddy_0") and autoheal.
func (f *finder) scanLabels(origin string, labels map[string]string) {
	for _, key := range keys(labels) {
		starts := func(prefix string) bool { return strings.HasPrefix(strings.ToLower(key), prefix) }
		isIgnoredByPrograms := !strings.Contains(key, ".") && !starts("caddy") && !starts("autoheal")
		if !isIgnoredByPrograms && !slices.ContainsFunc(descriptiveLabels, starts) {
			f.add(origin, "label:"+key, "sets the label %q, which other programs may obey", key)
		}
	}
}
