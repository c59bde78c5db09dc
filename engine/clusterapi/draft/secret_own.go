package draft

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// An external secret gets the cluster's value, unless an operator has created one for its stack alone with `orch secret
// create STACK/NAME`. That is the stack's own value. Three fields are involved:
//   - SecretSpec.External: the playbook leaves the value to `orch secret create`.
//   - SecretSpec.Own: the release uses the stack's own value for that external secret. The engine sets this.
//   - SecretValue.External: this stored value is a stack's own value, not one that a release has generated or brought.
//     View.HasOwnSecret tests it.

// RunningSecret returns a secret as a stack declares it now, or nil.
func RunningSecret(v state.View, stack, name string) *api.SecretSpec {
	// This is only a shortcut, because runningSecrets may have to read all services of the stack.
	declaresIt := func(r *api.Release) bool { return spec.Find(r.Spec.GetSecrets(), name) != nil }
	if !slices.ContainsFunc(v.Releases(stack), declaresIt) {
		return nil
	}
	return spec.Find(runningSecrets(v, stack), name)
}

// runningSecrets returns the secrets of a stack's Effective spec. Computing that spec reads all services, so it is
// avoided where possible: unless the newest release has ended without success, its secrets are the same.
func runningSecrets(v state.View, stack string) []*api.SecretSpec {
	st := v.Stack(stack)
	if st == nil || st.Removed {
		return nil
	}
	if r := v.Release(stack, st.Release); !hasEndedWithoutSuccess(r) {
		return r.GetSpec().GetSecrets()
	}
	return Effective(v, st).GetSecrets()
}

// WithOwnSecrets returns a copy of a spec that says which external secrets would get the stack's own value. Handlers
// use it to check grants without making a draft. As in settleOwnSecrets, a stored spec that has Own keeps it. A
// playbook's spec doesn't have it yet.
func WithOwnSecrets(v state.View, stack *api.StackSpec) *api.StackSpec {
	stack = proto.CloneOf(stack)
	for _, sec := range stack.GetSecrets() {
		sec.Own = sec.External && (sec.Own || v.HasOwnSecret(stack.Name, sec.Name))
	}
	return stack
}

// settleOwnSecrets decides whose value each external secret gets. Only a playbook goes back from the stack's value to
// the cluster's; scaling or a rollback never does.
func (d *Draft) settleOwnSecrets(v state.View) {
	stack := d.Release.Spec
	running := runningSecrets(v, stack.Name)
	for _, sec := range stack.Secrets {
		if !sec.External {
			sec.Own = false
			if d.isFromPlaybook() && v.HasOwnSecret(stack.Name, sec.Name) {
				d.warnf("note: secret %q isn't external, but has the value that "+
					"was created for the stack. To make it an ordinary secret of the stack, run `orch secret rm %s`",
					sec.Name, state.SecretID(stack.Name, sec.Name))
			}
			continue
		}
		old := spec.Find(running, sec.Name)
		// Suppose that the stack's own value was removed. A scaling or a rollback then keeps Own, and is refused for
		// lack of a value, rather than silently handing the cluster's value to the tasks.
		staysOwn := !d.isFromPlaybook() && (sec.Own || old.GetOwn())
		sec.Own = staysOwn || v.HasOwnSecret(stack.Name, sec.Name)
		if note := ownerNote(v, stack, old, sec); note != "" {
			d.warn("note: " + note)
		}
		if note := LegacySecretAdvice(v, state.SecretID(stack.Name, sec.Name)); note != "" && d.isFromPlaybook() {
			d.warn("note: " + note)
		}
	}
}

// refuseOverwritingOwn refuses a playbook that now reads a secret from a source, such as a file, if that would
// overwrite the stack's own value. Nobody could read the lost value back, and a rollback to the external secret would
// get the replacement. value is what the draft would store. A blind plan must not compare values, so it passes.
func (d *Draft) refuseOverwritingOwn(v state.View, sec *api.SecretSpec, value *api.SecretValue) error {
	if !d.isFromPlaybook() || d.isBlind || sec.Source == nil {
		return nil
	}
	stored := v.CurrentSecret(d.Release.Stack, sec.Name)
	isOwnValue := stored.GetExternal()
	if !isOwnValue || value.GetDigest() == stored.Digest {
		return nil
	}
	return refusal(Blocked, spec.Problem{Origin: sec.Origin, Text: fmt.Sprintf("secret %q would overwrite the stack's "+
		"own value: declare it with external = True, or give that value up with `orch secret rm %s --force`",
		sec.Name, state.SecretID(d.Release.Stack, sec.Name))})
}

// ownerNote says whose value an external secret gets if that may be unexpected, or returns "". old may be nil.
func ownerNote(v state.View, stack *api.StackSpec, old, sec *api.SecretSpec) string {
	switch {
	case old.GetExternal() && old.Own == sec.Own:
		return "" // nothing changes
	case sec.Own && old.GetExternal():
		return fmt.Sprintf("stack %q switches secret %q from the cluster's value to its own. If this release fails "+
			"and is rolled back, its tasks return to the cluster's value.", stack.Name, sec.Name)
	case !sec.Own && stack.Ttl != nil:
		// A preview's own value expires, and nothing else would show that it now gets what production uses.
		return fmt.Sprintf("stack %q gets the cluster's value of secret %q; "+
			"`orch secret create %[1]s/%[2]s FILE` gives it its own", stack.Name, sec.Name)
	}
	return ""
}

// LegacySecretAdvice says how to make STACK/NAME apply if an earlier version of orch has stored it as a secret of the
// cluster, or else returns "". Such versions took the slash for a part of the name.
func LegacySecretAdvice(v state.View, name string) string {
	stack, _ := spec.SplitSecretName(name)
	if stack == "" || v.CurrentSecret("", name) == nil {
		return ""
	}
	return fmt.Sprintf("secret %q doesn't apply to stack %q, because an earlier version of orch created it for the "+
		"cluster. To make it the stack's own value, an admin runs "+
		"`orch secret rm %[1]s && orch secret create %[1]s FILE`", name, stack)
}

// createAdvice says how to give an external secret of a stack its value.
func createAdvice(v state.View, stack string, sec *api.SecretSpec) string {
	own := state.SecretID(stack, sec.Name)
	if note := LegacySecretAdvice(v, own); note != "" {
		return note
	}
	if sec.Own {
		return fmt.Sprintf("the stack's own value was removed; create it again with `orch secret create %s FILE`", own)
	}
	return fmt.Sprintf("create it with `orch secret create %s FILE`, or for this stack alone with "+
		"`orch secret create %s FILE`", sec.Name, own)
}
