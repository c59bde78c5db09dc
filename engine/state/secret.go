package state

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
)

// A secret has one row for each of its values, identified by their digests. One value is current, and the others are
// kept for the releases and tasks that still refer to them.
//
// A secret belongs to a stack, or to the cluster if its stack is "". A stack may also override a secret of the cluster
// with its own value, which is marked as External (secret_own.go).
//
// A rotation brings a new value with a release. The value records the digest that it Replaces, and that release
// (ReleasedIn and Release). If release 5 rotates A to B, and release 6 supersedes it with C and is rolled back, these
// links lead from C through B to A, which becomes current again.

// undoesSecretRotations is the command set since which a rotated secret returns to its earlier value when the
// release that brought the new one is rolled back.
const undoesSecretRotations = 5

// SecretID returns the id of a secret, without the digest of its value: one of a stack, or (stack
// "") one of the cluster, created with `orch secret create`.
func SecretID(stack, name string) string { return stack + "/" + name }

func (w *writer) putSecret(s *api.SecretValue) error {
	if s.GetName() == "" || len(s.Sealed) == 0 {
		return refuse(Invalid, "a secret needs a name and a sealed value")
	}
	s = proto.CloneOf(s)
	s.Id = SecretID(s.Stack, s.Name) + "@" + s.Digest
	s.CreatedAt = w.now
	if s.External {
		w.putOwnSecret(s) // also makes it current, with a deadline if it is for a preview that doesn't exist
	} else {
		w.makeCurrent(s)
	}
	return nil
}

// makeCurrent writes a value of a secret as the one that new releases get.
func (w *writer) makeCurrent(s *api.SecretValue) {
	isExternal := s.External || w.HasOwnSecret(s.Stack, s.Name) // a later value of an override is an override too
	for _, other := range w.SecretValues(s.Stack, s.Name) {
		if other.Current && other.Digest != s.Digest {
			other = proto.CloneOf(other)
			other.Current = false
			if w.set >= undoesSecretRotations {
				other.RetiredAt = w.now
			}
			w.put(secretTable, other)
		}
	}
	s = proto.CloneOf(s)
	s.Current = true
	s.RetiredAt = nil
	s.External = isExternal
	w.put(secretTable, s)
}

// undoSecretRotations undoes the rotations of a release that is being rolled back, and of the releases that it has
// superseded. A value stays if a release has succeeded with it.
func (w *writer) undoSecretRotations(r *api.Release) {
	if w.set < undoesSecretRotations {
		return
	}
	stable := w.Stack(r.Stack).GetStableRelease()
	for _, s := range w.Secrets() { // a release may also have rotated a secret of the cluster
		if !s.Current {
			continue
		}
		if proven := w.lastProvenValue(s, r, stable); proven != s {
			w.makeCurrent(proven)
		}
	}
}

// escapesSecretLoops is the command set since which a secret whose rotations have repeated a value returns to the value
// in the stable release.
const escapesSecretLoops = 14

// lastProvenValue follows the rotations of a secret back from a value, past those that the rollback of r undoes: the
// ones that came with the releases of its stack after the stable one, up to r.
func (w *writer) lastProvenValue(value *api.SecretValue, r *api.Release, stable uint64) *api.SecretValue {
	isUndone := func(s *api.SecretValue) bool {
		return s.ReleasedIn == r.Stack && stable < s.Release && s.Release <= r.Number
	}
	for value.Replaces != "" && isUndone(value) {
		replaced := w.secretValue(value.Stack, value.Name, value.Replaces)
		if replaced == nil { // the earlier value is no longer kept
			return value
		}
		if replaced.Release >= value.Release {
			// The secret went from A to B, C and B again. That has overwritten B's link to A, so the links form a loop.
			if w.set >= escapesSecretLoops && isUndone(replaced) {
				declared := spec.Find(w.Release(r.Stack, stable).GetSpec().GetSecrets(), value.Name)
				return cmp.Or(w.secretValue(value.Stack, value.Name, declared.GetDigest()), replaced)
			}
			return replaced
		}
		value = replaced
	}
	return value
}

// detachesSecrets is the command set since which values forget the releases of a stack that is gone.
const detachesSecrets = 12

// detachSecretsFromReleases detaches values from the releases of a stack that is gone. A new stack of that name counts
// its releases from 1 again, and its rollbacks must not undo rotations that it never made.
func (w *writer) detachSecretsFromReleases(stack string) {
	if w.set < detachesSecrets {
		return
	}
	for _, s := range slices.Concat(w.secretsOf(""), w.secretsOf(stack)) {
		if s.ReleasedIn == stack {
			s = proto.CloneOf(s)
			s.ReleasedIn, s.Release = "", 0
			w.put(secretTable, s)
		}
	}
}

// secretValue returns a kept value of a secret by its digest, or nil.
func (v View) secretValue(stack, name, digest string) *api.SecretValue {
	for _, s := range v.SecretValues(stack, name) {
		if s.Digest == digest {
			return s
		}
	}
	return nil
}

// SecretValues returns the kept values of a secret; one is current.
func (v View) SecretValues(stack, name string) []*api.SecretValue {
	return list[*api.SecretValue](v, secretTable, SecretID(stack, name)+"@")
}

// CurrentSecret returns the value that new tasks get, or nil if the secret has none.
func (v View) CurrentSecret(stack, name string) *api.SecretValue {
	for _, s := range v.SecretValues(stack, name) {
		if s.Current {
			return s
		}
	}
	return nil
}

// removeSecret deletes all values of a secret, unless it is in use.
func (w *writer) removeSecret(r *api.RemoveSecret) error {
	stack, name := spec.SplitServiceID(r.GetId()) // the ids of secrets have the same form
	// The leader has found a preview's value expired, but the preview may have been deployed again since.
	if r.GetExpired() && !w.hasPassed(w.CurrentSecret(stack, name).GetExpiresAt()) {
		return refuse(Stale, "secret %q has not expired", r.Id)
	}
	if stack != "" && w.HasOwnSecret(stack, name) {
		return w.removeOwnSecret(r, stack, name)
	}
	values := w.SecretValues(stack, name)
	if len(values) == 0 {
		return refuse(NotFound, "no secret %q", name)
	}
	if err := w.checkNoServiceUses(stack, name); err != nil {
		return err
	}
	for _, h := range w.Webhooks() {
		if h.Secret == r.Id {
			return refuse(InUse, "secret %q is in use by webhook %q", name, h.Name)
		}
	}
	for _, s := range values {
		w.delete(secretTable, s)
	}
	// Only the cluster's secrets have such a row.
	if rotation := w.SecretRotation(name); rotation != nil && stack == "" {
		w.delete(secretRotationTable, rotation)
	}
	return nil
}

// ignoresNamesakes is the command set since which an ordinary secret of a stack doesn't keep the cluster's secret of
// the same name from being removed.
const ignoresNamesakes = 14

// usesNamesakeInstead reports whether a stack has a secret with the same name as one of the cluster, and doesn't need
// the cluster's.
func (w *writer) usesNamesakeInstead(stack, name string) bool {
	hasNamesake := len(w.SecretValues(stack, name)) > 0
	if w.set < ignoresNamesakes {
		hasNamesake = w.HasOwnSecret(stack, name)
	}
	return hasNamesake && !w.usesSecret(stack, "", name)
}

// checkNoServiceUses returns a refusal if the tasks or routes of a service name a secret.
func (w *writer) checkNoServiceUses(owner, name string) error {
	meansThisSecret := map[string]bool{owner: true} // by stack
	if owner == "" {
		for _, st := range w.Stacks() {
			meansThisSecret[st.Name] = !w.usesNamesakeInstead(st.Name, name)
		}
	}
	for _, svc := range w.Services() {
		if !meansThisSecret[svc.Stack] {
			continue
		}
		for _, ref := range svc.Spec.GetTask().GetSecrets() {
			if ref.Name == name {
				return refuse(InUse, "secret %q is in use by service %q", name, svc.Id)
			}
		}
		for _, route := range svc.Spec.GetRoutes() {
			if slices.Contains(spec.RouteSecrets(route), name) {
				return refuse(InUse, "secret %q is in use by a route of service %q", name, svc.Id)
			}
		}
	}
	return nil
}

// secretsOf returns the values of all secrets that belong to a stack, or to the cluster for "".
func (v View) secretsOf(stack string) []*api.SecretValue {
	return list[*api.SecretValue](v, secretTable, SecretID(stack, ""))
}
