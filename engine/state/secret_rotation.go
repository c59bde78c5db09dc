package state

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// RotatesSecrets is the command set since which the leader rotates a secret through several stacks.
const RotatesSecrets = 11

// SecretRotation returns the newest rotation of a secret of the cluster, or nil.
func (v View) SecretRotation(name string) *api.SecretRotation {
	return get[*api.SecretRotation](v, secretRotationTable, name)
}

// OpenSecretRotations returns the rotations that are in progress, sorted by the name of the secret.
func (v View) OpenSecretRotations() []*api.SecretRotation {
	all := list[*api.SecretRotation](v, secretRotationTable, "")
	return slices.DeleteFunc(all, func(r *api.SecretRotation) bool { return r.Outcome != "" })
}

// putSecretRotation stores a step of a rotation together with its value and its release, by compare-and-set. So a new
// leader repeats no release, and a value that somebody has set meanwhile isn't overwritten.
func (w *writer) putSecretRotation(p *api.PutSecretRotation) error {
	name := p.GetRotation().GetName()
	current := w.CurrentSecret(ownedByCluster, name)
	switch {
	case current == nil:
		return refuse(NotFound, "no secret %q", name)
	case current.Digest != p.Expected:
		return refuse(Stale, "secret %q got another value meanwhile", name)
	case w.SecretRotation(name).GetGeneration() != p.Rotation.Generation:
		return refuse(Stale, "the rotation of secret %q has advanced meanwhile", name)
	}
	r := proto.CloneOf(p.Rotation)
	r.Generation++
	w.put(secretRotationTable, r) // before the release, which forgets the values that nothing refers to
	if p.Current != nil {
		if err := w.putSecret(p.Current); err != nil {
			return err
		}
	}
	if p.Release != nil {
		return w.putRelease(p.Release)
	}
	return nil
}
