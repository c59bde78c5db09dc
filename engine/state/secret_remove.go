package state

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
)

// removeSecret deletes all values of a secret, unless it is in use.
func (w *writer) removeSecret(r *api.RemoveSecret) error {
	owner, name := spec.SplitServiceID(r.GetId()) // the ids of secrets have the same form
	// The leader has found a preview's value expired, but the preview may have been deployed again since.
	if r.GetExpired() && !w.hasPassed(w.CurrentSecret(owner, name).GetExpiresAt()) {
		return refuse(Stale, "secret %q has not expired", r.Id)
	}
	if owner != ownedByCluster && w.HasOwnSecret(owner, name) {
		return w.removeOwnSecret(r, owner, name)
	}
	values := w.SecretValues(owner, name)
	if len(values) == 0 {
		return refuse(NotFound, "no secret %q", name)
	}
	if err := w.checkNoServiceUses(owner, name); err != nil {
		return err
	}
	for _, h := range w.Webhooks() {
		if h.Secret == r.Id {
			return refuse(InUse, "secret %q is in use by webhook %q", name, h.Name)
		}
	}
	if owner == ownedByCluster && w.set >= keepsSecretsOfReleases {
		if err := w.checkNoReleaseNeeds(name); err != nil {
			return err
		}
	}
	for _, s := range values {
		w.delete(secretTable, s)
	}
	if rotation := w.SecretRotation(name); rotation != nil && owner == ownedByCluster {
		w.delete(secretRotationTable, rotation)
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

// checkNoServiceUses returns a refusal if the tasks or routes of a service name a secret.
func (w *writer) checkNoServiceUses(owner, name string) error {
	meansThisSecret := map[string]bool{owner: true} // by stack
	if owner == ownedByCluster {
		for _, st := range w.Stacks() {
			meansThisSecret[st.Name] = !w.usesNamesakeInstead(st.Name, name)
		}
	}
	for _, svc := range w.Services() {
		if !meansThisSecret[svc.Stack] {
			continue
		}
		if hasSecretInTask(svc.Spec, name) {
			return refuse(InUse, "secret %q is in use by service %q", name, svc.Id)
		}
		if hasSecretInRoute(svc.Spec, name) {
			return refuse(InUse, "secret %q is in use by a route of service %q", name, svc.Id)
		}
	}
	return nil
}

// keepsSecretsOfReleases is the command set since which checkNoReleaseNeeds applies.
const keepsSecretsOfReleases = 14

// checkNoReleaseNeeds returns a refusal if a release is about to use a secret of the cluster. No service has the secret
// while that release is queued, or while its rollout waits for its turn.
func (v View) checkNoReleaseNeeds(name string) error {
	for _, st := range v.Stacks() {
		if st.Removed {
			continue
		}
		for _, r := range v.Releases(st.Name) {
			canBeResumed := r.Outcome == api.OutcomePaused && r.Number == st.Release
			mayAdvance := (r.Outcome == "" || canBeResumed) && r.Phase != api.PhaseRollback
			if mayAdvance && needsClusterSecret(r.Spec, name) {
				return refuse(InUse, "secret %q is in use by release %d of stack %q", name, r.Number, r.Stack)
			}
		}
	}
	return nil
}

func needsClusterSecret(stack *api.StackSpec, name string) bool {
	if !spec.IsClusterSecret(spec.Find(stack.GetSecrets(), name)) {
		return false
	}
	for _, webhook := range stack.Notify {
		if !webhook.Job && webhook.Name == name {
			return true
		}
	}
	return slices.ContainsFunc(stack.Services, func(s *api.ServiceSpec) bool {
		return hasSecretInTask(s, name) || hasSecretInRoute(s, name)
	})
}

func hasSecretInTask(s *api.ServiceSpec, name string) bool {
	return slices.ContainsFunc(s.GetTask().GetSecrets(), func(ref *api.FileRef) bool { return ref.Name == name })
}

func hasSecretInRoute(s *api.ServiceSpec, name string) bool {
	return slices.ContainsFunc(s.GetRoutes(), func(r *api.RouteSpec) bool {
		return slices.Contains(spec.RouteSecrets(r), name)
	})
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
	return hasNamesake && !w.usesSecret(stack, ownedByCluster, name)
}

// usesSecret reports whether a stack has, is about to get, or may automatically return to a value of a secret. The
// secret's owner is the stack itself, or ownedByCluster.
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
