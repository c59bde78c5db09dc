package rotate

import (
	"context"
	"maps"
	"slices"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/state"
)

// Stacks returns the names of the stacks that use a secret, sorted.
func Stacks(v state.View, s *api.SecretValue) []string {
	var all []string
	for _, st := range v.Stacks() {
		if uses(v, st.Name, s) {
			all = append(all, st.Name)
		}
	}
	return all
}

// uses reports whether the next release of a stack would get a secret, with whichever value.
func uses(v state.View, stack string, s *api.SecretValue) bool {
	isClusterSecret := s.Stack == clusterWide
	if !isClusterSecret && s.Stack != stack {
		return false
	}
	return slices.ContainsFunc(draft.Running(v, stack).GetSecrets(), func(declared *api.SecretSpec) bool {
		if declared.Name != s.Name {
			return false
		}
		// A stack's own secret hides the cluster's secret of the same name. External means that the playbook doesn't
		// bring the value itself, and Own that the running release already has the stack's own value.
		getsClusterSecret := declared.External && !declared.Own && !v.HasOwnSecret(stack, s.Name)
		// The stack gets either the cluster's secret or its own, and s has to be that one.
		return getsClusterSecret == isClusterSecret
	})
}

// hasAnyValue reports whether a stack has one of these values. After a failed release, its services may have
// other values than it declares.
func hasAnyValue(v state.View, stack string, digests ...string) bool {
	s := draft.Running(v, stack)
	var all []string
	for _, declared := range s.GetSecrets() {
		all = append(all, declared.Digest)
	}
	for _, svc := range s.GetServices() {
		for _, ref := range svc.Task.GetSecrets() {
			all = append(all, ref.Digest)
		}
		for _, route := range svc.Routes {
			all = slices.AppendSeq(all, maps.Values(route.Digests))
		}
	}
	return slices.ContainsFunc(all, func(digest string) bool { return slices.Contains(digests, digest) })
}

// draft returns the release that gives a stack a value.
func (p Planner) draft(v state.View, stack string, value *api.SecretValue) (*draft.Draft, error) {
	b := draft.Builder{View: func() state.View { return v }, Key: p.Key}
	return b.Rotate(context.Background(), stack, value) // it asks nobody, so there is nothing to cancel
}

// Refusals returns why the releases of a rotation's refused steps can't be built, by stack. The row doesn't keep these
// sentences, so a stack is missing if the obstacle is gone.
func (p Planner) Refusals(v state.View, r *api.SecretRotation) map[string]string {
	all := map[string]string{}
	for _, step := range r.Steps {
		if value := storedValue(v, r.Name, targetDigest(r, step.Phase)); step.Refused && value != nil {
			if _, err := p.draft(v, step.Stack, value); err != nil {
				all[step.Stack] = err.Error()
			}
		}
	}
	return all
}

// storedValue returns a value of a secret of the cluster as a command brings it, or nil if it isn't kept.
func storedValue(v state.View, name, digest string) *api.SecretValue {
	for _, s := range v.SecretValues(clusterWide, name) {
		if s.Digest == digest {
			return &api.SecretValue{Name: name, Digest: digest, Sealed: s.Sealed}
		}
	}
	return nil
}
