package clusterapi

import (
	"context"
	"slices"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/spec"
	"orch/engine/state"
)

// ListConfigs returns the configs of a stack, or of all, with the services that use them.
func (s *Server) ListConfigs(
	_ context.Context, r *connect.Request[api.ListConfigsRequest],
) (*connect.Response[api.ListConfigsResponse], error) {
	v, out := s.Store.View(), &api.ListConfigsResponse{}
	if name := r.Msg.Stack; name != "" && v.Stack(name) == nil {
		return nil, notFound(v, "stack", name)
	}
	for _, st := range v.Stacks() {
		if st.Removed || !matchesFilter(r.Msg.Stack, st.Name) {
			continue
		}
		stack := draft.Effective(v, st) // what it runs now
		for _, c := range stack.GetConfigs() {
			out.Configs = append(out.Configs, configStatus(v, stack, c))
		}
	}
	return connect.NewResponse(out), nil
}

func configStatus(v state.View, stack *api.StackSpec, c *api.ConfigSpec) *api.ConfigStatus {
	out := &api.ConfigStatus{Stack: stack.Name, Config: c}
	for _, svc := range stack.Services {
		if usesConfig(stack, svc, c.Name) {
			out.Services = append(out.Services, svc.Name)
		}
	}
	// Find the release since which the content has stayed the same.
	for _, r := range v.Releases(stack.Name) { // oldest first
		switch old := spec.Find(r.Spec.GetConfigs(), c.Name); {
		case old == nil || old.Digest != c.Digest:
			out.Since, out.Release = nil, 0
		case out.Release == 0:
			out.Since, out.Release = r.CreatedAt, r.Number
		}
	}
	return out
}

// usesConfig reports whether a service has a config as a file of its tasks, in a volume that they mount, or in a route.
func usesConfig(stack *api.StackSpec, svc *api.ServiceSpec, config string) bool {
	isConfig := func(f *api.FileRef) bool { return f.Name == config }
	if slices.ContainsFunc(svc.Task.GetConfigs(), isConfig) {
		return true
	}
	for _, vol := range stack.Volumes {
		if slices.ContainsFunc(vol.Files, isConfig) && spec.Mounts(svc.Task, vol.Name) {
			return true
		}
	}
	return slices.ContainsFunc(svc.Routes, func(r *api.RouteSpec) bool {
		return slices.Contains(spec.RouteConfigs(r), config)
	})
}
