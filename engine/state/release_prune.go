package state

import (
	"orch/engine/api"
	"orch/engine/spec"
)

// Which versions, releases, bundles and networks are deleted, so that the state doesn't grow with each release.

// keptReleases is how many releases of each stack are kept for rollbacks.
const keptReleases = 10

// pruneVersions deletes the versions that no slot, task or rollback refers to.
func (w *writer) pruneVersions(svc *api.Service) {
	used := map[string]bool{svc.Version: true, svc.StableVersion: true}
	if r := w.Rollout(svc.RolloutId); r != nil {
		used[r.FromVersion], used[r.ToVersion] = true, true
	}
	for _, s := range w.SlotsOf(svc.Id) {
		used[s.Version] = true
	}
	for _, t := range append(w.TasksOf(svc.Id), w.ConsolesOf(svc.Id)...) {
		used[t.Version] = true
	}
	for _, v := range w.versionsOf(svc.Id) {
		if !used[v.Hash] {
			w.delete(versionTable, v)
		}
	}
}

// pruneReleases deletes the oldest releases, except those that a service still runs or could be
// rolled back to, and those that the next deployment is compared with. Then it deletes unreferenced bundles.
func (w *writer) pruneReleases(stack string) {
	needed := map[uint64]bool{w.Stack(stack).GetStableRelease(): true}
	for _, s := range w.ServicesOf(stack) {
		needed[s.Release] = true
		needed[s.StableRelease] = true
		needed[w.Rollout(s.RolloutId).GetRelease()] = true
		needed[w.Rollout(s.RolloutId).GetFromRelease()] = true
		for _, number := range w.releasesInUse(s) {
			needed[number] = true
		}
	}
	all := w.Releases(stack)
	if w.set >= keepsDeployments {
		for _, number := range releasesForReverts(all) {
			needed[number] = true
		}
	}
	if w.set >= keepsVersions {
		for _, number := range releasesForRollbacks(all) {
			needed[number] = true
		}
	}
	var deleted []*api.Release
	for i, r := range all {
		if len(all)-i > keptReleases && !needed[r.Number] {
			w.markGeneratedSecrets(r)
			w.delete(releaseTable, r)
			deleted = append(deleted, r)
		}
	}
	w.recordPastImages(stack, deleted)
	w.pruneBundles()
}

// pruneBundles deletes the bundles that neither a release nor the newest rollout of a service refers to.
func (w *writer) pruneBundles() {
	used := map[string]bool{}
	for _, st := range w.Stacks() {
		for _, r := range w.Releases(st.Name) {
			used[r.BundleHash] = true
		}
	}
	for _, s := range w.Services() {
		used[w.Rollout(s.RolloutId).GetBundleHash()] = true
	}
	for _, b := range w.bundles() {
		if !used[b.Hash] {
			w.delete(bundleTable, b)
		}
	}
}

// pruneNetworks deletes the networks that a stack no longer needs when the release r begins. A network that the
// outgoing tasks still use stays until a later release.
func (w *writer) pruneNetworks(r *api.Release) {
	inUse := w.networksInUse(r.Stack)
	for _, n := range w.NetworksOf(r.Stack) {
		declared := spec.Find(r.Spec.Networks, n.Spec.Name)
		isStillOwn := declared != nil && !declared.External
		if !isStillOwn && !inUse[n.Spec.Name] && len(w.UsersElsewhere(n)) == 0 {
			w.delete(networkTable, n)
		}
	}
}

// networksInUse returns the names of the networks in a stack's open releases and in the versions of its services.
func (v View) networksInUse(stack string) map[string]bool {
	names := map[string]bool{}
	for _, r := range v.Releases(stack) {
		if r.Outcome != "" {
			continue
		}
		for _, n := range r.Spec.Networks {
			names[n.Name] = true
		}
	}
	for _, svc := range v.ServicesOf(stack) {
		for _, version := range v.versionsOf(svc.Id) {
			for _, name := range version.Task.GetNetworks() {
				names[name] = true
			}
		}
	}
	return names
}
