package draft

import (
	"cmp"
	"fmt"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// CheckFixed refuses to set the value of a secret if a stack that would get it declares it with rotate = False, and has
// another one. owner is a stack, or "" for the cluster; digest is empty if the value is being removed.
func CheckFixed(v state.View, owner, name, digest string) error {
	for _, st := range v.Stacks() {
		if owner != "" && st.Name != owner {
			continue
		}
		sec := RunningSecret(v, st.Name, name)
		if sec.GetFixed() && sec.Digest != digest && (owner != "" || spec.IsClusterSecret(sec)) {
			return fixedRefusal(st.Name, sec)
		}
	}
	return nil
}

// checkKeepsFixed refuses a draft that gives another value to a secret with rotate = False. Only a playbook without
// that argument may do so; a rollback to a release without it may not. was is the secret as the stack runs it, or nil.
func (d *Draft) checkKeepsFixed(v state.View, was, sec *api.SecretSpec) error {
	stack := d.Release.Spec.Name
	kept := v.CurrentSecret(stack, sec.Name) // it may have outlived the stack, with its volumes
	switch before := cmp.Or(was.GetDigest(), kept.GetDigest()); {
	case before == "" || before == sec.Digest:
	case sec.Fixed:
		return fixedRefusal(stack, sec)
	case was.GetFixed() && d.bundle == nil:
		return fixedRefusal(stack, was)
	}
	return nil
}

func fixedRefusal(stack string, sec *api.SecretSpec) error {
	advice := cmp.Or(sec.FixedAdvice, "to change it anyway, deploy the stack without rotate = False")
	return refusal(Blocked, spec.Problem{Origin: sec.Origin, Text: fmt.Sprintf(
		"the value of secret %q can't be changed, because stack %q forbids its rotation: %s",
		sec.Name, stack, advice)})
}
