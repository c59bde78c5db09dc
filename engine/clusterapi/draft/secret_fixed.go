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
		if !sec.GetFixed() || sec.Digest == digest {
			continue
		}
		// A value for the stack itself always applies. The cluster's only does if the stack has no value of its own.
		getsThisValue := owner != "" || spec.IsClusterSecret(sec)
		if getsThisValue {
			return fixedRefusal(st.Name, sec)
		}
	}
	return nil
}

// enforceFixed refuses a draft that gives another value to a secret with rotate = False. Only a playbook can remove
// that argument, so a rollback to a release without it keeps it. running is the secret as the stack runs it, or nil.
func (d *Draft) enforceFixed(v state.View, running, sec *api.SecretSpec) error {
	if running.GetFixed() && !sec.Fixed && !d.isFromPlaybook() {
		sec.Fixed, sec.FixedAdvice = true, running.FixedAdvice
	}
	stack := d.Release.Spec.Name
	before := running.GetDigest()
	if before == "" {
		before = v.CurrentSecret(stack, sec.Name).GetDigest() // it may have outlived the stack, with its volumes
	}
	if sec.Fixed && before != "" && before != sec.Digest {
		return fixedRefusal(stack, sec)
	}
	return nil
}

func fixedRefusal(stack string, sec *api.SecretSpec) error {
	advice := cmp.Or(sec.FixedAdvice, "to change it anyway, deploy the stack without rotate = False")
	return refusal(Blocked, spec.Problem{Origin: sec.Origin, Text: fmt.Sprintf(
		"the value of secret %q can't be changed, because stack %q forbids its rotation: %s",
		sec.Name, stack, advice)})
}
