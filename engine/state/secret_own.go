package state

import (
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

// A playbook that declares a secret as external usually gets the cluster's value. An operator can give one stack its
// own value instead, such as a test key for staging. That value is stored under the stack, with SecretValue.External
// set. So External on a value means "the stack's own", whereas on a spec it means "not provided by the playbook".
//
// An own value outlives the stack's releases and the stack itself, or the next deployment would silently get the
// cluster's value. Only the values of previews expire: the removal of a preview sets their deadline, and its next
// release clears it. Older command sets have no such rows.

// OwnsSecrets is the command set since which a stack can have its own value of an external secret.
const OwnsSecrets = 12

// previewSecretRetention is how long a preview's own values are kept after it is removed.
const previewSecretRetention = 30 * 24 * time.Hour

// HasOwnSecret reports whether a stack, which need not exist, has its own value of an external secret.
func (v View) HasOwnSecret(stack, name string) bool {
	return v.CurrentSecret(stack, name).GetExternal()
}

func isOwnSecret(s *api.SecretValue) bool { return s.External && s.Current }

// putOwnSecret stores a value that an operator has set for a stack, and makes it current.
func (w *writer) putOwnSecret(s *api.SecretValue) {
	if w.Stack(s.Stack) != nil {
		w.makeCurrent(s)
		return
	}
	// The stack is gone, or hasn't been deployed yet.
	if w.isForPreview(s) {
		s.ExpiresAt = w.ownSecretDeadline() // nothing else would ever delete it
	}
	w.makeCurrent(s)
	w.pruneLeftoverSecrets(s.Stack) // no release needs the value that it replaces
}

// isForPreview reports whether a new value for a stack that doesn't exist is meant for a preview: it replaces one that
// expires, or it is the first one and its operator may only deploy stacks with a ttl.
func (v View) isForPreview(s *api.SecretValue) bool {
	if v.CurrentSecret(s.Stack, s.Name).GetExpiresAt() != nil {
		return true
	}
	return !v.HasOwnSecret(s.Stack, s.Name) && v.Allowance(s.ConfinedTo).GetTtl() != nil
}

func (w *writer) ownSecretDeadline() *timestamppb.Timestamp {
	return timestamppb.New(w.now.AsTime().Add(previewSecretRetention))
}

// setOwnSecretDeadlines sets when a stack's own values expire. If at is nil, they never do.
func (w *writer) setOwnSecretDeadlines(stack string, at *timestamppb.Timestamp) {
	for _, s := range w.secretsOf(stack) {
		if isOwnSecret(s) && !proto.Equal(s.ExpiresAt, at) {
			s = proto.CloneOf(s)
			s.ExpiresAt = at
			w.put(secretTable, s)
		}
	}
}

// checkOwnSecrets refuses a release if one of its stack's own values was deleted after it was evaluated.
func (w *writer) checkOwnSecrets(r *api.Release) error {
	for _, s := range r.Spec.GetSecrets() {
		if s.Own && w.secretValue(r.Stack, s.Name, s.Digest) == nil {
			return refuse(Stale, "secret %q of stack %q was deleted meanwhile: plan again", s.Name, r.Stack)
		}
	}
	return nil
}

// removeOwnSecret removes a stack's own value. If it is still needed, it stays as an ordinary value of the stack, and
// is deleted with the last release or volume that needs it. It may stay Current, but without External it no longer
// overrides the cluster's value when a playbook is deployed.
func (w *writer) removeOwnSecret(r *api.RemoveSecret, stack, name string) error {
	isUsed := w.usesSecret(stack, stack, name) // the stack is both the user and the owner
	if isUsed && !r.Force {
		return refuse(InUse, "secret %q is in use by stack %q: to switch to the cluster's value, run "+
			"`orch secret rm %[1]s --force`, and then deploy the stack", r.Id, stack)
	}
	for _, s := range w.SecretValues(stack, name) {
		if !isUsed && !w.isNeededByData(s) {
			w.delete(secretTable, s)
			continue
		}
		s = proto.CloneOf(s)
		s.External, s.ExpiresAt = false, nil
		w.put(secretTable, s)
	}
	return nil
}
