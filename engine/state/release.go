package state

import (
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// How a release is stored. It then begins (release_begin.go), advances as package engine/control/release decides
// (step.go), and ends (release_end.go).

// renewsStacks is the command set since which a stack that is deployed during its removal gets a new time of creation,
// and so none of the archived logs.
const renewsStacks = 12

// CreatesStopped is the command set since which a release can create a stack without starting it.
const CreatesStopped = 12

// NumberedSince returns the time since which numbers of releases refer to this stack. That is before its creation if it
// was deployed during its removal, because it then keeps its releases.
func (v View) NumberedSince(st *api.Stack) time.Time {
	if all := v.Releases(st.Name); len(all) > 0 && all[0].CreatedAt.AsTime().Before(st.CreatedAt.AsTime()) {
		return all[0].CreatedAt.AsTime()
	}
	return st.CreatedAt.AsTime()
}

// putRelease commits a release and starts it, unless the policy of the one under way is to queue
// newer ones.
//
// A refusal discards everything that the entry has written, so checks may follow writes. The secrets are checked once
// the release's own values are stored.
func (w *writer) putRelease(put *api.PutRelease) error {
	if put.GetVolumes() != nil { // a release that takes data back switches the volumes in the same entry
		if err := w.changeVolumes(put.Volumes); err != nil {
			return err
		}
	}
	release := put.GetRelease()
	if err := w.checkRelease(put); err != nil {
		return err
	}

	stack := w.Stack(release.Stack)
	isNewStack := stack == nil
	if stack.GetRemoved() {
		// The stack is deployed again before its removal has ended. It loses the same volumes as it would have then.
		w.trashPreviewVolumes(stack)
		w.trashDisposableVolumes(release.Stack)
	}
	stack = w.stackWithRelease(stack, put)
	w.cancelBackupExpiry(stack)
	w.putVolumeNames(release.Stack, put.VolumeNames)

	release = w.newRelease(release, stack.Release)
	w.release = release.Number // for the result of Apply
	if err := w.putNetworks(release); err != nil {
		return err
	}
	if b := put.Bundle; b.GetHash() != "" && w.Bundle(b.Hash) == nil {
		w.put(bundleTable, b)
	}
	if err := w.putReleaseSecrets(release, put.Secrets); err != nil {
		return err
	}
	if isNewStack {
		// It may reuse the generated secrets that an earlier stack of this name has left. They are deleted with its
		// last volume or backup, perhaps since the plan. A stack that is still being removed can't lose them that way.
		if err := w.checkGeneratedSecrets(release); err != nil {
			return err
		}
	}

	w.putStandIns(put.StandIns)

	if mustWait := w.supersedeReleases(stack, release); mustWait {
		release.Phase = api.PhaseQueued
		w.put(stackTable, stack)
		w.put(releaseTable, release)
		return nil
	}
	w.beginRelease(stack, release, beginOptions{versions: put.Versions, keepStopped: put.KeepStopped})
	if w.set >= prunesUnusedSecrets {
		w.pruneUnusedSecrets(release.Stack) // after beginRelease has deleted old releases and versions
	}
	return nil
}

// checkRelease refuses a release that is incomplete, or doesn't fit the stack as it is now.
func (w *writer) checkRelease(p *api.PutRelease) error {
	r := p.GetRelease()
	if r.GetStack() == "" || r.GetSpec().GetName() != r.GetStack() {
		return refuse(Invalid, "a release needs a stack and its spec")
	}
	if newest := w.Stack(r.Stack).GetRelease(); newest != p.BaseRelease {
		return refuse(Stale, "stack %q is at release %d now, not %d: plan again", r.Stack, newest, p.BaseRelease)
	}
	for _, standIn := range p.StandIns {
		if standIn.GetName() == "" {
			return refuse(Invalid, "a stand-in for a certificate needs a host name")
		}
	}
	for _, s := range r.Spec.Services {
		if p.Versions[s.Name] == "" {
			return refuse(Invalid, "service %q comes without a version", s.Name)
		}
		if err := w.checkImages(r.Stack, s); err != nil {
			return err
		}
	}
	return w.CheckTTL(r.Spec)
}

// stackWithRelease returns a copy of a stack's row with the number and the ttl of a new release. old is nil for a new
// stack.
func (w *writer) stackWithRelease(old *api.Stack, p *api.PutRelease) *api.Stack {
	st := proto.CloneOf(old)
	if old == nil {
		st = &api.Stack{Name: p.Release.Stack, CreatedAt: w.now, Stopped: p.KeepStopped && w.set >= CreatesStopped}
	}
	if st.Removed && w.set >= renewsStacks {
		st.CreatedAt = w.now
	}
	st.Release++
	if w.set >= SelfHealingSet && (old == nil || p.Bundle != nil) {
		st.SelfHealing = true
	}
	// A preview that nobody deploys any more has to expire, even if its tags keep moving.
	if !p.Release.Refresh.GetAutomatic() {
		w.renewTTL(st, p.Release.Spec)
	}
	return st
}

// newRelease returns the row for a proposed release, without any progress that the proposal may claim.
func (w *writer) newRelease(proposed *api.Release, number uint64) *api.Release {
	r := shallowRelease(proposed)
	r.Number = number
	r.CreatedAt = w.now
	r.Phase = api.PhaseForward
	r.Outcome, r.EndedAt = "", nil
	r.Reason, r.ReasonPhrase = "", nil
	r.Steps = nil
	return r
}

// putReleaseSecrets stores the values that come with a release, and checks that the stack's own values still exist.
func (w *writer) putReleaseSecrets(r *api.Release, values []*api.SecretValue) error {
	w.setOwnSecretDeadlines(r.Stack, nil) // they only expire while the stack is gone
	for _, value := range values {
		if value.GetReplaces() != "" { // a rotation, which undoSecretRotations undoes if the release is rolled back
			value = proto.CloneOf(value)
			value.ReleasedIn, value.Release = r.Stack, r.Number
		}
		if err := w.putSecret(value); err != nil {
			return err
		}
	}
	return w.checkOwnSecrets(r)
}
