package state

import (
	"slices"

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

// checkNoServiceUses returns a refusal if the tasks or routes of a service name a secret.
func (w *writer) checkNoServiceUses(owner, name string) error {
	// A service only names "pw". That means the cluster's secret, unless its stack has a "pw" of its own.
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
// while that release is queued, or while its rollout waits for its turn. Nor does one after a release has taken the
// secret away, although its automatic rollback would start tasks that need it.
func (v View) checkNoReleaseNeeds(name string) error {
	for _, st := range v.Stacks() {
		if st.Removed {
			continue
		}
		for _, r := range v.Releases(st.Name) {
			if !mayContinue(st, r) {
				continue
			}
			if r.Phase != api.PhaseRollback && needsClusterSecret(r.Spec, name) {
				return refuse(InUse, "secret %q is in use by release %d of stack %q", name, r.Number, r.Stack)
			}
			if svc := v.serviceReturningToSecret(r, name); svc != nil {
				return refuse(InUse, "service %q needs secret %q if release %d is rolled back: "+
					"try again when that release has finished", svc.Id, name, r.Number)
			}
		}
	}
	return nil
}

// serviceReturningToSecret returns a service that gets a secret of the cluster if a release is rolled back, or nil.
func (v View) serviceReturningToSecret(r *api.Release, name string) *api.Service {
	needsSecret := func(s *api.ServiceSpec) bool {
		digests := digestsInSpec(s)
		isNeeded := func(value *api.SecretValue) bool { return digests[value.Digest] }
		return slices.ContainsFunc(v.SecretValues(ownedByCluster, name), isNeeded)
	}
	for _, svc := range v.ServicesOf(r.Stack) {
		if needsSecret(v.specAfterUndoing(r, svc)) {
			return svc
		}
	}
	return nil
}

// mayContinue reports whether a release of a stack is queued, is in progress, or can be resumed.
func mayContinue(st *api.Stack, r *api.Release) bool {
	canBeResumed := r.Outcome == api.OutcomePaused && r.Number == st.Release
	return r.Outcome == "" || canBeResumed
}

// specAfterUndoing returns the spec that a service gets if a release is rolled back, or nil.
func (v View) specAfterUndoing(r *api.Release, svc *api.Service) *api.ServiceSpec {
	if rollout := v.Rollout(svc.RolloutId); rollout.GetRelease() == r.Number && rollout.From != nil {
		return rollout.From
	}
	return svc.StableSpec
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
