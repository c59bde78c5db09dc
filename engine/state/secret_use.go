package state

import (
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
)

// Who uses the values of secrets, and when unused values are deleted.
//
// A digest is a keyed hash of the secret's id and the value, so equal values of two secrets have different digests.

// prunesUnusedSecrets is the command set since which the values of a stack's secrets are deleted with
// the last release that refers to them. Before, they stayed until the stack was removed. putRelease checks it.
const prunesUnusedSecrets = 5

// retiredSecretRetention is how long a value of a secret of the cluster is kept at least after another one became
// current: releases that were evaluated before may still refer to it.
const retiredSecretRetention = time.Hour

// pruneUnusedSecrets deletes the values of a stack's secrets that no kept release and no version refers to, except
// those that an operator has set or its volumes need.
//
// It may only be called in the entry of a new release. Another release may have been evaluated with these values, and
// still be on its way. The new release makes that one stale, so it can't be stored with a value missing.
func (w *writer) pruneUnusedSecrets(stack string) {
	used := map[secretUse]bool{}
	w.addUsedSecrets(stack, used)
	for _, s := range w.secretsOf(stack) {
		if !used[secretUse{s.Name, s.Digest}] && !w.outlivesReleases(s) {
			w.delete(secretTable, s)
		}
	}
	w.pruneRetiredSecrets()
}

// outlivesReleases reports whether a value of a stack's secret stays although no release refers to it. A generated one
// may be the only password to the data in the stack's volumes, and one that an operator has set is needed by the next
// deployment.
func (v View) outlivesReleases(s *api.SecretValue) bool { return v.isNeededByData(s) || isOwnSecret(s) }

// pruneRetiredSecrets deletes the earlier values of the cluster's secrets, once no stack refers to them and no
// rotation may return to them.
func (w *writer) pruneRetiredSecrets() {
	var retired []*api.SecretValue
	for _, s := range w.secretsOf(ownedByCluster) {
		if !s.Current && w.now.AsTime().Sub(s.RetiredAt.AsTime()) > retiredSecretRetention {
			retired = append(retired, s)
		}
	}
	if retired == nil {
		return // there is no need to read all stacks
	}
	used := map[secretUse]bool{}
	for _, st := range w.Stacks() {
		w.addUsedSecrets(st.Name, used)
	}
	for _, r := range w.OpenSecretRotations() {
		used[secretUse{r.Name, r.Replaced}] = true
	}
	for _, s := range retired {
		if !used[secretUse{s.Name, s.Digest}] {
			w.delete(secretTable, s)
		}
	}
}

// secretUse is a value of a secret, as specifications refer to it.
type secretUse struct{ name, digest string }

// addUsedSecrets adds the values that a stack's kept releases and the versions of its services refer to. Tasks
// aren't read: their versions are kept as long as they are, and the files that they reload come from releases.
func (v View) addUsedSecrets(stack string, used map[secretUse]bool) {
	for _, r := range v.Releases(stack) {
		for _, s := range r.Spec.GetSecrets() {
			used[secretUse{s.Name, s.Digest}] = true
		}
		for _, svc := range r.Spec.GetServices() {
			addLastGoodPairs(svc, used)
		}
	}
	for _, svc := range v.ServicesOf(stack) {
		addLastGoodPairs(svc.Spec, used)
		for _, version := range v.versionsOf(svc.Id) {
			for _, ref := range version.Task.GetSecrets() {
				used[secretUse{ref.Name, ref.Digest}] = true
			}
		}
	}
}

// addLastGoodPairs adds the values that routes serve in place of an unusable pair. The release that declared them may
// be long gone.
func addLastGoodPairs(s *api.ServiceSpec, used map[secretUse]bool) {
	for _, r := range s.GetRoutes() {
		if pair := r.LastGoodPair; pair != nil {
			used[secretUse{pair.Certificate, pair.CertificateDigest}] = true
			used[secretUse{pair.Key, pair.KeyDigest}] = true
		}
	}
}

// SecretUsers returns the ids of the services whose tasks or routes have each value of a secret, or will have
// it, by the value's digest.
func (v View) SecretUsers() map[string][]string {
	all := map[string][]string{}
	for _, svc := range v.Services() {
		for digest := range v.secretDigests(svc) {
			all[digest] = append(all[digest], svc.Id)
		}
	}
	return all
}

// PendingSecretUsers is like SecretUsers for the values that services get if unfinished releases continue or are rolled
// back. Such a service may not exist yet, and may be listed more than once.
func (v View) PendingSecretUsers() map[string][]string {
	all := map[string][]string{}
	add := func(stack string, s *api.ServiceSpec) {
		for digest := range digestsInSpec(s) {
			all[digest] = append(all[digest], spec.ServiceID(stack, s.Name))
		}
	}
	for _, st := range v.Stacks() {
		for _, r := range v.Releases(st.Name) {
			if st.Removed || !mayContinue(st, r) {
				continue
			}
			if r.Phase != api.PhaseRollback {
				for _, s := range r.Spec.GetServices() {
					add(st.Name, s)
				}
			}
			for _, svc := range v.ServicesOf(st.Name) {
				add(st.Name, v.specAfterUndoing(r, svc))
			}
		}
	}
	return all
}

// HasSecretUser reports whether a service of a stack is among the SecretUsers of any value of a secret. The secret's
// owner is the stack itself, or "" for the cluster.
func (v View) HasSecretUser(stack, owner, name string) bool {
	values := v.SecretValues(owner, name)
	return len(values) > 0 && slices.ContainsFunc(v.ServicesOf(stack), func(svc *api.Service) bool {
		used := v.secretDigests(svc)
		return slices.ContainsFunc(values, func(s *api.SecretValue) bool { return used[s.Digest] })
	})
}

// declaredDigests returns the digests of the values that a service's spec gives to its tasks and routes.
func declaredDigests(svc *api.Service) map[string]bool {
	if svc.Removed {
		return map[string]bool{} // it only uses what its live tasks still have
	}
	return digestsInSpec(svc.Spec)
}

func digestsInSpec(s *api.ServiceSpec) map[string]bool {
	digests := map[string]bool{}
	for _, ref := range s.GetTask().GetSecrets() {
		digests[ref.Digest] = true
	}
	for _, r := range s.GetRoutes() {
		for _, digest := range r.Digests {
			digests[digest] = true
		}
		if pair := r.LastGoodPair; pair != nil {
			digests[pair.CertificateDigest] = true
			digests[pair.KeyDigest] = true
		}
	}
	return digests
}

// secretDigests returns the digests of the values that a service uses. It reads the tasks only if they may have other
// values than the service declares.
func (v View) secretDigests(svc *api.Service) map[string]bool {
	used := declaredDigests(svc)
	// A task has another value if its version does, or if it reloads the file and hasn't got the new revision yet.
	mayDiffer := func(ref *api.FileRef) bool { return ref.OnChange != "" || !used[ref.Digest] }
	if !v.hasVersion(svc.Id, func(t *api.TaskSpec) bool { return slices.ContainsFunc(t.GetSecrets(), mayDiffer) }) {
		return used
	}
	for _, t := range append(v.TasksOf(svc.Id), v.ConsolesOf(svc.Id)...) {
		if Live(t) {
			// Revision has the files that the task was told to have. A release changes it in batches, so it may still
			// have the earlier value.
			for _, ref := range spec.Revised(v.Version(svc.Id, t.Version).GetTask(), t.Revision).GetSecrets() {
				used[ref.Digest] = true
			}
		}
	}
	return used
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
