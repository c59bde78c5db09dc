package clusterapi

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/spec"
	"orch/engine/state"
)

// A secret that a playbook declares as external gets the stack's own value, which an operator has set as STACK/NAME,
// or else the cluster's value, whose stack is "". The row of an own value is marked as External. All other values of a
// stack came with one of its releases, which may have generated them.
//
// An earlier version of orch stored "shop/key" as a secret of the cluster with a slash in its name, which applies to no
// stack. draft.UnappliedSecret returns advice if there is such a secret, and otherwise "".

// secretToChange returns the secret that a request creates or removes, if the caller may. STACK/NAME is a stack's own
// value, unless an earlier version of orch has stored a secret of the cluster under that whole name.
func (s *Server) secretToChange(ctx context.Context, v state.View, text string) (stack, name string, err error) {
	note := draft.UnappliedSecret(v, text)
	if note == "" { // the usual case: there is no such old secret
		stack, name = spec.SplitSecretName(text)
		return stack, name, s.mayChange(ctx, stack)
	}
	if err := s.mayChange(ctx, wholeCluster); err != nil {
		return "", "", connect.NewError(connect.CodeOf(err), fmt.Errorf("this operator may not change it: %s", note))
	}
	return "", text, nil
}

// checkOverwrite returns an error if a new value must not take the place of a secret's current one.
func checkOverwrite(v state.View, stack, name string, r *api.PutSecretRequest) error {
	why := whyNotOverwrite(v, stack, name, r.Replace)
	if why == "" {
		return nil
	}
	return connect.NewError(connect.CodeAlreadyExists, fmt.Errorf("secret %q already exists: %s", r.Name, why))
}

// whyNotOverwrite returns why a secret's current value must stay, or "". replace is the flag --replace.
func whyNotOverwrite(v state.View, stack, name string, replace bool) string {
	old := v.CurrentSecret(stack, name)
	if old == nil {
		return ""
	}
	if stack != "" && !old.External {
		return whyKeepReleasedValue(v, old, replace)
	}
	if replace {
		return ""
	}
	if note := draft.UnappliedSecret(v, name); note != "" {
		return note
	}
	return "`orch secret rotate` gives it a new value"
}

// whyKeepReleasedValue is whyNotOverwrite for a value that came with a release. If it was generated, there may be no
// other copy of it, and data such as a database may need it.
func whyKeepReleasedValue(v state.View, old *api.SecretValue, replace bool) string {
	// declared is nil if the playbook no longer has the secret. Generate is above 0 if orch generates its value.
	// OpensVolumes marks a value that was generated while the stack had volumes, such as a database's password.
	declared := draft.RunningSecret(v, old.Stack, old.Name)
	if declared.GetExternal() && (replace || !wasGenerated(v, old)) {
		return "" // the playbook now expects an operator's value, and the old one is left from an earlier release
	}

	// Not even --replace overwrites a generated value that the playbook or the stack's data still relies on.
	if declared.GetGenerate() > 0 {
		return "it was generated, and only `orch secret rotate` gives it a new value"
	}
	if old.OpensVolumes && !declared.GetExternal() {
		return "it was generated, and the stack's volumes may need it; choose another name"
	}

	if replace {
		return ""
	}
	return "the stack has it from a release, and its data may need it; --replace overwrites it"
}

// wasGenerated reports whether a release may have generated a stack's value.
func wasGenerated(v state.View, value *api.SecretValue) bool {
	return value.OpensVolumes || slices.ContainsFunc(v.Releases(value.Stack), func(r *api.Release) bool {
		return spec.Find(r.Spec.GetSecrets(), value.Name).GetGenerate() > 0
	})
}

// createdNote says what follows from a value that was just set, or returns "" for an ordinary secret of the cluster.
func createdNote(v state.View, s *api.SecretValue) string {
	if note := secretNote(v, s); note != "" {
		return note
	}
	switch {
	case s.Stack == "" && strings.Contains(s.Name, "/"):
		return fmt.Sprintf("no playbook can use secret %q, because that is neither a valid NAME nor STACK/NAME", s.Name)
	case s.Stack != "" && v.Stack(s.Stack) == nil:
		return fmt.Sprintf("there is no stack %q yet. Once it is deployed, it gets this value for "+
			"secret(%q, external = True)", s.Stack, s.Name)
	case s.Stack != "" && draft.RunningSecret(v, s.Stack, s.Name) == nil:
		return fmt.Sprintf("stack %q gets this value once it declares secret(%q, external = True)", s.Stack, s.Name)
	}
	return ""
}

// secretNote says why a current value isn't used by the stack that it is meant for, or returns "".
func secretNote(v state.View, s *api.SecretValue) string {
	if s.Stack == "" {
		return draft.UnappliedSecret(v, s.Name)
	}
	if !s.External {
		return ""
	}
	// The stack's release still selects the cluster's value (whose owner is ""), or a service still has that value.
	if spec.IsClusterSecret(draft.RunningSecret(v, s.Stack, s.Name)) || v.HasSecretUser(s.Stack, "", s.Name) {
		return fmt.Sprintf("stack %q still uses the cluster's value of secret %q. It gets its own with its next "+
			"release: deploy it, or run `orch secret rotate %[1]s/%[2]s --from FILE`", s.Stack, s.Name)
	}
	return ""
}

// isPlaybookSecret reports whether a stack runs with a secret that isn't external.
func isPlaybookSecret(v state.View, stack, name string) bool {
	declared := draft.RunningSecret(v, stack, name)
	return declared != nil && !declared.External
}

// removedNote says what a stack gets now that its own value is removed.
func removedNote(v state.View, stack, name string) string {
	switch {
	case stack == "":
		return ""
	case isPlaybookSecret(v, stack, name):
		return fmt.Sprintf("stack %q keeps this value, because its secret %q isn't external; "+
			"`orch secret rotate %[1]s/%[2]s` replaces it", stack, name)
	case v.CurrentSecret("", name) == nil:
		return fmt.Sprintf("the cluster has no secret %q, so stack %q needs a new value before it can be deployed "+
			"with it", name, stack)
	}
	return fmt.Sprintf("the next time that stack %q is deployed with secret %q, it gets the cluster's value",
		stack, name)
}
