package state

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/spec"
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

// putOwnSecret stores a value that an operator has set for a stack.
func (w *writer) putOwnSecret(s *api.SecretValue) {
	old := w.CurrentSecret(s.Stack, s.Name)
	isGone := w.Stack(s.Stack) == nil // or it hasn't been deployed yet
	// A value for a preview that doesn't exist needs a deadline, because nothing else would ever delete it. A later
	// value expires if its predecessor did. The first value expires if its operator may only deploy stacks with a ttl.
	replacesExpiring := old.GetExpiresAt() != nil
	isFirstValue := !old.GetExternal()                               // the stack has had no own value
	isLimitedToPreviews := w.Allowance(s.ConfinedTo).GetTtl() != nil // ConfinedTo is that operator's holder
	isForPreview := replacesExpiring || (isFirstValue && isLimitedToPreviews)
	if isGone && isForPreview {
		s.ExpiresAt = w.ownSecretDeadline()
	}
	w.makeCurrent(s)
	if isGone {
		w.pruneLeftoverSecrets(s.Stack) // no release needs the value that it replaces
	}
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

// usesSecret reports whether a stack has, is about to get, or may automatically return to a value of a secret. The
// secret's owner is the stack itself, or "" for the cluster.
func (v View) usesSecret(stack, owner, name string) bool {
	// A playbook's webhook is named after the secret that has its URL. HasSecretUser covers services and live tasks.
	if v.Webhook(stack+"/"+name).GetSecret() == SecretID(owner, name) || v.HasSecretUser(stack, owner, name) {
		return true
	}
	// An open release may not have reached its services yet, and an automatic rollback returns to the stable one.
	return slices.ContainsFunc(v.SecretValues(owner, name), func(s *api.SecretValue) bool {
		declares := func(r *api.Release) bool {
			isInEffect := r.Outcome == "" || r.Number == v.Stack(stack).GetStableRelease()
			return isInEffect && spec.Find(r.Spec.GetSecrets(), name).GetDigest() == s.Digest
		}
		return slices.ContainsFunc(v.Releases(stack), declares)
	})
}
