package together

import (
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/state"
)

// isClusterKey reports whether a task's secret has one of the cluster's values of "key".
func isClusterKey(v state.View, f *api.FileRef) bool { return v.Secret("/key@"+f.Digest) != nil }

// checkOwnKeys returns an error if a stack loses its own value of "key" unasked, or gets the cluster's in spite of it.
func checkOwnKeys(before, after state.View, method string, deltas []state.Delta) error {
	for _, stack := range stacks {
		was := before.CurrentSecret(stack, "key")
		mayGo := method == "RemoveSecret" || was.GetExpiresAt() != nil && after.Stack(stack) == nil
		if was.GetExternal() && !after.CurrentSecret(stack, "key").GetExternal() && !mayGo {
			return fmt.Errorf("a stack loses its own secret: %s", stack)
		}
	}
	for _, d := range deltas {
		r, _ := d.After.(*api.Release)
		if r == nil || d.Before != nil || !before.CurrentSecret(r.Stack, "key").GetExternal() {
			continue
		}
		for _, svc := range r.Spec.Services {
			if slices.ContainsFunc(svc.Task.Secrets, func(f *api.FileRef) bool { return isClusterKey(after, f) }) {
				return fmt.Errorf("a stack gets the cluster's secret instead of its own: %s", r.Stack)
			}
		}
	}
	return nil
}

// noteOwnKey records whether an admin has to remove a stack's own value of "key" in the end.
func (c *cluster) noteOwnKey(v state.View, d state.Delta) {
	if st, is := d.Before.(*api.Stack); is && d.After == nil {
		c.keptKeys[st.Name] = st.ExpiresAt == nil
	}
	if s, is := d.After.(*api.SecretValue); is && v.Stack(s.Stack) == nil && c.caller.method == "PutSecret" {
		c.keptKeys[s.Stack] = true
	}
}
