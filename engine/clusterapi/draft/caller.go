package draft

import (
	"context"
	"errors"

	"orch/engine/api"
	"orch/engine/security/access"
	"orch/engine/security/ca"
	"orch/engine/security/confine"
	"orch/engine/security/grants"
	"orch/engine/security/registry"
	"orch/engine/state"
)

// checkPermissions refuses a draft whose stack, routes or registries the caller may not use.
func (d *Draft) checkPermissions(v state.View, caller ca.Identity) error {
	var err error
	switch {
	case d.isBlind:
		// A viewer may plan any stack, and mayAskAbout limits the registries that such a plan contacts.
		return access.MaySee(v, caller, d.Release.Stack)
	case d.isPlan:
		// A release's routes are checked when it is proposed (see mayRelease in package access), but a plan never is.
		err = access.MayRoute(v, caller, d.Release.Spec)
	default:
		err = access.MayChange(v, caller, d.Release.Stack)
	}
	if err != nil {
		return err
	}
	return access.MayRunImages(v, caller, d.Release.Spec)
}

// errUnknownRegistry is why no node is asked about a tag in a blind plan.
var errUnknownRegistry = errors.New(
	"no stack uses its registry yet, so it is only contacted for operators who may deploy this stack")

// mayAskAbout reports whether the caller may have nodes contact a tag's registry. An image's name can be any address,
// and a plan shows the response. Admit has checked the grants of callers who may deploy the stack.
func mayAskAbout(ctx context.Context, v state.View, use *imageUse) bool {
	host := confine.RegistryOf(use.programs[0].Task) // "" if there is no registry, or it needs no grant
	return host == "" || registry.CanDeploy(v, ca.From(ctx), use.stack) || grants.IsKnownRegistry(v, use.stack, host)
}

// assumeSecret returns the value that a blind plan gives a secret with a source: old, its current one, or else a random
// one. If the plan compared the given value with the stored one, its caller could test guesses.
func (b *Builder) assumeSecret(d *Draft, sec *api.SecretSpec, old *api.SecretValue) (*api.SecretValue, error) {
	if old != nil {
		d.warnf("note: this plan assumes that secret %q is unchanged, as only "+
			"operators who may deploy stack %q can compare its value", sec.Name, d.Release.Stack)
		return old, nil
	}
	value, err := b.Generate(d.Release.Stack, &api.SecretSpec{Name: sec.Name, Generate: 32})
	if err == nil {
		d.newSecrets = append(d.newSecrets, value)
	}
	return value, err
}
