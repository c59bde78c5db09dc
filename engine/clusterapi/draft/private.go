package draft

import (
	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// Private returns the configs that are private in any kept release of a stack, for example because they contain a
// secret. Each release is only searched for the secrets that it declares. Otherwise a team could put a guess into a
// config, and see whether it matches a secret that an admin had given to an earlier release.
func (b *Builder) Private(v state.View, stack string) *spec.Private {
	p := spec.NewPrivate()
	for _, r := range v.Releases(stack) {
		if len(r.Spec.GetConfigs()) > 0 {
			p.Add(r.Spec, b.SecretValues(v, r.Spec)...)
		}
	}
	return p
}

// SecretValues returns the stored values of a stack's secrets. It leaves out values that the cluster's key can't open.
func (b *Builder) SecretValues(v state.View, s *api.StackSpec) (values [][]byte) {
	for _, sec := range s.Secrets {
		for _, stored := range v.SecretValues(spec.SecretOwner(s.Name, sec), sec.Name) {
			if value, err := b.Key.Open(state.SecretID(stored.Stack, stored.Name), stored.Sealed); err == nil {
				values = append(values, value)
			}
		}
	}
	return values
}

// conceal finds a draft's private configs, and removes their content from its changes to old.
func (b *Builder) conceal(v state.View, old *api.StackSpec, d *Draft) {
	var values [][]byte
	// A blind plan isn't searched for stored values, because a concealed config would confirm a guess.
	if !d.isBlind && len(d.Release.Spec.Configs) > 0 {
		values = b.SecretValues(v, d.Release.Spec)
	}
	for _, g := range d.givenSecrets {
		values = append(values, g.Value)
	}
	d.privateConfigs = b.Private(v, d.Release.Stack).Add(d.Release.Spec, values...)
	d.privateConfigs.ConcealChanges(d.Changes, old, d.Release.Spec)
}

// ReadableConfigs returns the names of the draft's configs that every operator could read.
func (d *Draft) ReadableConfigs() []string { return d.privateConfigs.Readable(d.Release.Spec) }
