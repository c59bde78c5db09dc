package grants

import (
	"cmp"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/security/confine"
	"orch/engine/security/seal"
	"orch/engine/spec"
	"orch/engine/state"
)

// Upgrade keeps stacks deployable when a cluster is upgraded from a version of orch without grants: each holder
// inherits the grants for what its stacks use already. They are stored in two steps, because registries began to need
// grants later than the rest (Cluster.GrantsRecorded and RegistriesRecorded).
//
// For example, ann is limited to stack shop, which mounts /srv/shop, so she inherits bind:/srv/shop. A holder is such
// an operator, a login role or a trust rule. Releases from before the upgrade are unconfined: their ConfinedTo is
// empty. What a limited operator deploys during the upgrade is confined, and must not earn further grants.
type Upgrade struct {
	Key seal.Key // opens the URLs of notify()
}

// Next returns the command that records the inherited grants of all holders, once all engines know it. It is a loop of
// the leader.
func (u Upgrade) Next(v state.View, _ time.Time) (commands []*api.Command, wake time.Time) {
	c := v.Cluster()
	// Each flag says that this command completes one of the two steps.
	put := &api.PutAllowances{
		Recorded:           !c.GetGrantsRecorded() && c.GetVersion() >= state.RecordsGrants,
		RegistriesRecorded: !c.GetRegistriesRecorded() && c.GetVersion() >= state.RecordsRegistries,
	}
	if !put.Recorded && !put.RegistriesRecorded {
		return nil, time.Time{}
	}
	for _, holder := range v.Holders() {
		if a := u.Allowance(v, holder); len(a.GetInherited()) > 0 {
			put.Allowances = append(put.Allowances, a)
		}
	}
	return []*api.Command{{Kind: &api.Command_PutAllowances{PutAllowances: put}}}, time.Time{}
}

// Allowance returns the allowance that applies to a holder, or nil. Until the upgrade has recorded the inherited
// grants, it adds them. So a holder can deploy what it uses already, and nothing by which it would inherit more.
func (u Upgrade) Allowance(v state.View, holder string) *api.Allowance {
	c := v.Cluster()
	if c.GetGrantsRecorded() && c.GetRegistriesRecorded() {
		return v.Allowance(holder)
	}
	a := proto.CloneOf(cmp.Or(v.Allowance(holder), &api.Allowance{Holder: holder}))
	inherited := u.missingGrants(v, holder, a.Grants)
	a.Grants = sorted(append(a.Grants, inherited...))
	a.Inherited = sorted(append(a.Inherited, inherited...))
	return a
}

// missingGrants returns the grants that a holder needs for what its stacks use, beyond those that it has.
func (u Upgrade) missingGrants(v state.View, holder string, granted []string) []string {
	onlyRegistries := v.Cluster().GetGrantsRecorded() // the first of the two steps is done
	ownPatterns, _ := v.HolderStacks(holder)
	// A trust rule also inherits the registries, but nothing else, of the other rules for its repository.
	relatedPatterns := slices.Concat(ownPatterns, repositoryStacks(v, holder))
	var ownStacks, needed []string
	for _, st := range v.Stacks() {
		if st.Removed || !Matches(relatedPatterns, st.Name) {
			continue
		}
		// Both steps include the registries. Unlike usedGrants, this also covers the earlier successful releases, to
		// which an operator may roll back.
		needed = append(needed, usedRegistries(v, st)...)
		if !onlyRegistries && Matches(ownPatterns, st.Name) {
			ownStacks = append(ownStacks, st.Name)
			needed = append(needed, u.usedGrants(v, st, holder)...)
		}
	}
	// A holder's stacks may use one another anyway. That allows no registry, so the second step needs no ownStacks.
	allowed := append(confine.MutualGrants(ownStacks), granted...)
	return slices.DeleteFunc(sorted(needed), func(grant string) bool { return confine.Allows(allowed, grant) })
}

// Matches reports whether one of the patterns of a holder matches a stack. Unlike with access.Covers, an empty list
// matches none.
func Matches(patterns []string, stack string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool { ok, _ := path.Match(pattern, stack); return ok })
}

// Reaches returns what a stack reaches in a cluster, whose routes and engines may have other ports than the usual ones.
// It leaves out the registries for which an admin has given the stack a login.
func Reaches(v state.View, s *api.StackSpec) []*api.Reach {
	routes := v.RouteSettings()
	reserved := []uint32{routes.GetHttpPort(), routes.GetHttpsPort()}
	for _, n := range v.Nodes() {
		text := n.EngineAddress[strings.LastIndex(n.EngineAddress, ":")+1:]
		if port, err := strconv.ParseUint(text, 10, 16); err == nil { // the relay and the mesh have the next two
			reserved = append(reserved, uint32(port), uint32(port)+1, uint32(port)+2)
		}
	}
	return slices.DeleteFunc(confine.Reaches(s, reserved...), func(r *api.Reach) bool {
		host, isRegistry := strings.CutPrefix(r.Grant, confine.Registry)
		return isRegistry && hasLogin(v, s.Name, host)
	})
}

// usedGrants returns the narrowest grants for what a stack uses.
func (u Upgrade) usedGrants(v state.View, st *api.Stack, holder string) []string {
	all := probeGrants(v, st.Name)
	for _, r := range inUse(v, st, holder) {
		reaches := append(Reaches(v, r.Spec), earlierVolumes(v, r)...)
		all = append(all, confine.Grants(reaches)...)
		// A confined release may have stored any URL in a secret, so its URLs earn no grant.
		if r.ConfinedTo == "" {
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

// inUse returns the releases that a stack runs, is about to run, or would automatically roll back to. Only those from
// before the upgrade, or from an unlimited operator, count. If the stack has none of them left, the holder's own take
// their place, as they were checked against the inherited grants.
func inUse(v state.View, st *api.Stack, holder string) []*api.Release {
	all := releasesConfinedTo(v, st.Name, "")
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

// releasesConfinedTo returns the releases of a stack that are confined to a holder, or for "" the unconfined ones.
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
			if r := v.Release(stack, rollout.Release); r == nil || r.ConfinedTo != "" {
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
