package rotate

import (
	"context"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/state"
)

// draft returns the release that gives a stack a value.
func (p Planner) draft(v state.View, stack string, value *api.SecretValue) (*draft.Draft, error) {
	b := draft.Builder{View: func() state.View { return v }, Key: p.Key}
	return b.Rotate(context.Background(), stack, value) // it does no I/O, so there is nothing to cancel
}

// Refusals returns why the releases of a rotation's refused steps can't be built, by stack. The state doesn't store
// these errors, so Refusals builds each release again. A stack is missing if that works now, or the value is gone.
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

// storedValue returns a value of a cluster secret, with only the fields that a command needs, or nil if it was deleted.
func storedValue(v state.View, name, digest string) *api.SecretValue {
	for _, s := range v.SecretValues(clusterWide, name) {
		if s.Digest == digest {
			return &api.SecretValue{Name: name, Digest: digest, Sealed: s.Sealed}
		}
	}
	return nil
}
