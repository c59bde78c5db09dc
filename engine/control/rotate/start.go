// Package rotate takes a new value of a secret of the cluster through the stacks that use it, one release after the
// other. If a release is rolled back, the stacks that have the new value return to the earlier one, the last first.
//
// The progress is a row, api.SecretRotation, and each step is one command that changes the row together with the
// release that it starts. So any leader can continue at any point. The package is pure.
package rotate

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/security/seal"
	"orch/engine/state"
)

// Planner decides the steps of rotations.
type Planner struct {
	Key seal.Key // opens values, to check that they fit where a stack puts them
}

// InProgress returns the rotation that is taking this value through the stacks now, or nil.
func InProgress(v state.View, value *api.SecretValue) *api.SecretRotation {
	r := v.SecretRotation(value.Name)
	if r == nil || r.Outcome != inProgress || r.Phase != api.PhaseForward {
		return nil
	}
	if r.Digest != value.Digest || v.CurrentSecret(clusterWide, r.Name).GetDigest() != r.Digest {
		return nil
	}
	return r
}

// Start returns the command that starts to rotate an existing secret to a sealed value, in the name of an operator at
// an address. If a release with the value can't be built for one of the stacks, it returns the error of package draft.
func (p Planner) Start(v state.View, value *api.SecretValue, by, from string) (*api.Command, error) {
	current := v.CurrentSecret(clusterWide, value.Name)
	last := v.SecretRotation(value.Name)
	stacks := Stacks(v, current)
	// Number counts rotations. Generation counts the changes of their common row, and Apply raises it.
	r := &api.SecretRotation{
		Name: value.Name, Number: last.GetNumber() + 1, Generation: last.GetGeneration(), Digest: value.Digest,
		Replaced: current.Digest, By: by, From: from, Stacks: stacks, Pending: stacks, Phase: api.PhaseForward,
	}
	// The value of an unfinished rotation is nothing to return to: some stacks have never run with it. So the new
	// rotation inherits the value to revert to, unless that is the very value which it brings.
	supersedesLast := last != nil && last.Outcome == inProgress && isValueOfRotation(last, current.Digest)
	if supersedesLast && value.Digest != last.Replaced {
		r.Replaced = last.Replaced
		r.Superseded = digestsToRevert(last)
	}
	value = proto.CloneOf(value)
	isNewValue := value.Digest != current.Digest
	// With Replaces, the earlier value becomes current again if the release that brings this value is rolled back.
	if isNewValue {
		value.Replaces = current.Digest
	}
	// These drafts are only a check, so that a value which one of the stacks can't take changes none of them.
	for _, stack := range stacks {
		if _, err := p.draft(v, stack, value); err != nil {
			return nil, err
		}
	}
	put := &api.PutSecretRotation{Rotation: r, Expected: current.Digest}
	p.startNextStep(v, put, value)
	// The first release makes the value current. If there is none, the command has to do that itself.
	if put.Release == nil && isNewValue {
		value.Replaces = ""
		put.Current = value
	}
	return command(put), nil
}

// digestsToRevert returns the digests of the values that a rotation has to take back if it fails.
func digestsToRevert(r *api.SecretRotation) []string {
	return append(slices.Clone(r.Superseded), r.Digest)
}

// isValueOfRotation reports whether a value can be current without anybody having set the secret since a rotation
// started.
func isValueOfRotation(r *api.SecretRotation, digest string) bool {
	return digest == r.Replaced || slices.Contains(digestsToRevert(r), digest)
}
