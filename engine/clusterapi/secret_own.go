package clusterapi

import (
	"context"
	"fmt"
	"slices"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/spec"
	"orch/engine/state"
)

// secretOrigin says where the value of a secret comes from. A secret that a playbook declares as external gets the
// value that is set for its stack, or else the one for the cluster.
type secretOrigin int

const (
	setForCluster   secretOrigin = iota // by an operator, as NAME
	setForStack                         // by an operator, as STACK/NAME; also called the stack's own value
	cameWithRelease                     // which may have generated it
)

func originOf(value *api.SecretValue) secretOrigin {
	switch {
	case value.Stack == wholeCluster:
		return setForCluster
	case value.External:
		return setForStack
	}
	return cameWithRelease
}

// markAsSetForStack records that the caller has set a stack's value.
func markAsSetForStack(ctx context.Context, v state.View, value *api.SecretValue) {
	value.External = true
	value.ConfinedTo = holderOf(ctx, v) // if the value is a webhook's URL, this holder needs the grant for it
}

// authorizeSecretName returns the secret that NAME or STACK/NAME stands for, if the caller may change it.
func (s *Server) authorizeSecretName(ctx context.Context, v state.View, text string) (stack, name string, err error) {
	if isLegacySecret(v, text) {
		return wholeCluster, text, s.mayChangeLegacySecret(ctx, v, text)
	}
	stack, name = spec.SplitSecretName(text)
	return stack, name, s.mayChange(ctx, stack)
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
	if originOf(old) == cameWithRelease {
		return whyKeepReleasedValue(v, old, replace)
	}
	if replace {
		return ""
	}
	if isLegacySecret(v, name) {
		return draft.LegacySecretAdvice(v, name)
	}
	return "`orch secret rotate` gives it a new value"
}

// whyKeepReleasedValue is whyNotOverwrite for a value that came with a release. If it was generated, there may be no
// other copy of it, and data such as a database may need it.
func whyKeepReleasedValue(v state.View, old *api.SecretValue, replace bool) string {
	declared := draft.RunningSecret(v, old.Stack, old.Name) // nil if the playbook no longer has the secret
	switch {
	case declared.GetExternal(): // the playbook now expects an operator's value, and the old one is left over
		if !wasGenerated(v, old) {
			return "" // whoever has deployed it has a copy
		}
	case declared.GetGenerate() > 0:
		return "it was generated, and only `orch secret rotate` gives it a new value"
	case old.OpensVolumes: // such as the password of a database that was removed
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

// isPlaybookSecret reports whether a stack runs with a secret that isn't external.
func isPlaybookSecret(v state.View, stack, name string) bool {
	declared := draft.RunningSecret(v, stack, name)
	return declared != nil && !declared.External
}
