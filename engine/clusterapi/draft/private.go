package draft

import (
	"maps"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// PublishedConfigs returns the digests of the configs of a stack that every operator may read. A later release can take
// private = False back.
func (b *Builder) PublishedConfigs(v state.View, stack string) map[string]bool {
	nameByDigest := map[string]string{}
	for _, r := range v.Releases(stack) {
		for _, c := range filter(r.Spec.GetConfigs(), spec.IsDeclaredPublic) {
			nameByDigest[c.Digest] = c.Name
		}
		if len(nameByDigest) == 0 {
			continue
		}
		secrets := b.SecretValues(v, r.Spec)
		for _, c := range r.Spec.Configs {
			if c.GetPrivate() {
				maps.DeleteFunc(nameByDigest, func(_, name string) bool { return name == c.Name })
			}
			if nameByDigest[c.Digest] != "" && spec.IsSensitive(c, secrets) {
				delete(nameByDigest, c.Digest)
			}
		}
	}
	published := map[string]bool{}
	for digest := range nameByDigest {
		published[digest] = true
	}
	return published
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

// withholdSensitive removes the content of sensitive configs from a draft's changes to old, which may be nil.
func (b *Builder) withholdSensitive(v state.View, old *api.StackSpec, d *Draft) {
	d.secretValues = nil
	// A blind plan isn't searched for stored values, because a withheld config would confirm a guess.
	if !d.isBlind && len(d.Release.Spec.Configs) > 0 {
		d.secretValues = b.SecretValues(v, d.Release.Spec)
		if old != nil {
			d.secretValues = append(d.secretValues, b.SecretValues(v, old)...)
		}
	}
	for _, g := range d.givenSecrets {
		d.secretValues = append(d.secretValues, g.Value)
	}
	spec.WithholdSensitive(d.Changes, old, d.Release.Spec, d.secretValues)
}
