package grants

import (
	"net/url"
	"strings"

	"orch/engine/api"
	"orch/engine/security/confine"
	"orch/engine/spec"
	"orch/engine/state"
)

// unconfined is the ConfinedTo of a release from before the upgrade, or from an unlimited operator.
const unconfined = ""

// usedGrants returns the narrowest grants for what a stack uses.
func (u Upgrade) usedGrants(v state.View, st *api.Stack, holder string) []string {
	all := probeGrants(v, st.Name)
	for _, r := range releasesInUse(v, st, holder) {
		reaches := append(Reaches(v, r.Spec), earlierVolumes(v, r)...)
		all = append(all, confine.Grants(reaches)...)
		// A confined release may have stored any URL in a secret, so its URLs earn no grant.
		if r.ConfinedTo == unconfined {
			all = append(all, u.notifyGrants(v, r.Spec)...)
		}
	}
	return without(all, []string{""}) // URLGrant returns "" for what no grant allows
}

// earlierVolumes returns what the volumes of a release reach as earlier releases declared them: a Docker volume keeps
// the options that it was created with.
func earlierVolumes(v state.View, r *api.Release) (all []*api.Reach) {
	for _, old := range v.Releases(r.Stack) {
		if old.Number >= r.Number {
			continue
		}
		for _, vol := range old.Spec.GetVolumes() {
			current := spec.Find(r.Spec.GetVolumes(), vol.Name)
			if current != nil && !current.External && !vol.External {
				all = append(all, confine.VolumeReaches(old.Spec, vol)...)
			}
		}
	}
	return all
}

// releasesInUse returns the unconfined releases that a stack runs, is about to run, or would automatically roll back
// to.
func releasesInUse(v state.View, st *api.Stack, holder string) []*api.Release {
	all := releasesConfinedTo(v, st.Name, unconfined)
	// If the holder deploys often during the upgrade, the unconfined releases are pruned. Then its own take their
	// place, as they were checked against the inherited grants.
	if len(all) == 0 {
		all = releasesConfinedTo(v, st.Name, holder)
	}
	if len(all) == 0 {
		return nil
	}
	// The newest of these counts even if it no longer runs. So a confined release that replaces it during the upgrade
	// doesn't take the holder's inherited grants away.
	newest := all[len(all)-1]
	current := map[uint64]bool{newest.Number: true, st.StableRelease: true}
	for _, svc := range v.ServicesOf(st.Name) {
		current[svc.Release] = true
	}
	var used []*api.Release
	for _, r := range all {
		isPending := r.Outcome == ""
		if current[r.Number] || isPending {
			used = append(used, r)
		}
	}
	return used
}

// releasesConfinedTo returns the releases of a stack that are confined to a holder.
func releasesConfinedTo(v state.View, stack, holder string) (all []*api.Release) {
	for _, r := range v.Releases(stack) {
		if r.ConfinedTo == holder {
			all = append(all, r)
		}
	}
	return all
}

// probeGrants returns the grants for the URLs that a stack's strategies have requested while they weren't confined.
func probeGrants(v state.View, stack string) (all []string) {
	for _, svc := range v.ServicesOf(stack) {
		for _, rollout := range v.RolloutsOf(svc.Id) {
			if r := v.Release(stack, rollout.Release); r == nil || r.ConfinedTo != unconfined {
				continue
			}
			for _, op := range rollout.Journal {
				all = append(all, confine.URLGrant(op.Probe.GetUrl()))
			}
		}
	}
	return all
}

// notifyGrants returns the grants for the notify() of a stack. They have no path, which is often a credential.
func (u Upgrade) notifyGrants(v state.View, s *api.StackSpec) (all []string) {
	for _, n := range s.GetNotify() {
		secret := spec.Find(s.Secrets, n.Name)
		if n.Job || secret == nil {
			continue // it runs a job instead of posting to a URL, or has no secret with one
		}
		// The release's own value counts, because the operator may have changed the current one during the upgrade. A
		// limited operator can't change a secret of the cluster, so there the current value is safe.
		value := v.Secret(state.SecretID(s.Name, n.Name) + "@" + secret.Digest)
		if spec.IsClusterSecret(secret) {
			value = v.CurrentSecret("", n.Name)
		}
		// A value that can't be read is one that the webhook can't use either, and `orch doctor` reports that.
		text, err := u.Key.Open(state.SecretID(value.GetStack(), n.Name), value.GetSealed())
		if err != nil {
			continue
		}
		if address, err := url.Parse(strings.TrimSpace(string(text))); err == nil {
			all = append(all, confine.URLGrant(address.Scheme+"://"+address.Host))
		}
	}
	return all
}
