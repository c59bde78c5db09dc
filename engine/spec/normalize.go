package spec

import (
	"cmp"
	"slices"
	"strings"

	"orch/engine/api"
)

// Normalize sorts the objects of a stack by name, and the sets within tasks, so that their order in
// the playbook doesn't affect hashes and diffs. It also completes autoscale.
func Normalize(s *api.StackSpec) {
	slices.SortFunc(s.Services, byName[*api.ServiceSpec])
	slices.SortFunc(s.Networks, byName[*api.NetworkSpec])
	slices.SortFunc(s.Volumes, byName[*api.VolumeSpec])
	slices.SortFunc(s.Secrets, byName[*api.SecretSpec])
	slices.SortFunc(s.Configs, byName[*api.ConfigSpec])
	for _, svc := range s.Services {
		normalizeAutoscale(svc)
		slices.SortStableFunc(svc.Routes, func(a, b *api.RouteSpec) int {
			return cmp.Or(strings.Compare(a.Host, b.Host), strings.Compare(a.Path, b.Path))
		})
		t := svc.Task
		if t == nil {
			continue
		}
		slices.SortStableFunc(t.Roles, func(a, b *api.Role) int { return strings.Compare(a.Name, b.Name) })
		slices.SortStableFunc(t.Mounts, func(a, b *api.Mount) int { return strings.Compare(a.Target, b.Target) })
		for _, refs := range [][]*api.FileRef{t.Secrets, t.Configs} {
			slices.SortStableFunc(refs, func(a, b *api.FileRef) int {
				return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.Path, b.Path))
			})
		}
		slices.SortStableFunc(t.HostPorts, func(a, b *api.HostPort) int {
			return cmp.Or(cmp.Compare(a.Port, b.Port),
				strings.Compare(a.Protocol, b.Protocol), strings.Compare(a.HostIp, b.HostIp))
		})
	}
}

func byName[T object](a, b T) int { return strings.Compare(a.GetName(), b.GetName()) }

// Names returns the names of services, nodes or other messages, in their order.
func Names[T interface{ GetName() string }](all []T) (names []string) {
	for _, o := range all {
		names = append(names, o.GetName())
	}
	return names
}

// Find returns the service, network, volume, secret or config of that name, or nil. It takes logarithmic time for one
// that is in a normalized stack.
func Find[T object](all []T, name string) T {
	i, ok := slices.BinarySearchFunc(all, name, func(o T, name string) int { return cmp.Compare(o.GetName(), name) })
	if ok {
		return all[i]
	}
	// The list may not be sorted yet.
	for _, o := range all {
		if o.GetName() == name {
			return o
		}
	}
	var none T
	return none
}
