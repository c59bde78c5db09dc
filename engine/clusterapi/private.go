package clusterapi

import (
	"context"
	"fmt"
	"path"
	"slices"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/security/ca"
	"orch/engine/security/registry"
	"orch/engine/spec"
	"orch/engine/state"
)

// privateConfigs returns the configs of a stack whose content the caller may not read. It is nil for those who may
// deploy the stack, as they could read them from a task.
func (s *Server) privateConfigs(ctx context.Context, v state.View, stack string) *spec.Private {
	if registry.CanDeploy(v, ca.From(ctx), stack) {
		return nil
	}
	return s.drafts().Private(v, stack)
}

// mayReadSources refuses the whole bundle of a release that has a private file, because the content of a config may
// come from any of the sources. A file counts even if no service uses it, as in a profile that is off.
func (s *Server) mayReadSources(ctx context.Context, v state.View, r *api.Release, b *api.Bundle) error {
	private := s.privateConfigs(ctx, v, r.Stack)
	if private == nil {
		return nil // the caller may read everything
	}
	refuse := func(file string) error {
		return connect.NewError(connect.CodePermissionDenied, fmt.Errorf("the sources of stack %q include the private "+
			"file %q, so only operators who may deploy the stack can read them: ask one of them, or run "+
			"`orch service inspect` to see what the stack runs", r.Stack, file))
	}
	if i := slices.IndexFunc(r.Spec.Configs, private.Has); i >= 0 {
		return refuse(r.Spec.Configs[i].Name)
	}
	secrets := s.drafts().SecretValues(v, r.Spec)
	for _, f := range b.Files {
		// Playbooks and libraries only count through the configs that they declare, which were checked above.
		isPlaybook := f.Path == b.Root || path.Ext(f.Path) == ".star" || spec.IsLibrary(f.Path)
		if !isPlaybook && private.HasSource(f, secrets) {
			return refuse(f.Path)
		}
	}
	return nil
}
