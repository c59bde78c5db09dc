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

// Upgrade turns what stacks used before it needed a grant into grants.
type Upgrade struct {
	Key seal.Key // opens the URLs of notify()
}

// Next returns the command that records the inherited grants of all holders, once all engines know it. It is a loop of
// the leader.
func (u Upgrade) Next(v state.View, _ time.Time) (commands []*api.Command, wake time.Time) {
	c := v.Cluster()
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
	patterns, _ := v.HolderStacks(holder)
	related := slices.Concat(patterns, repositoryStacks(v, holder))
	var stacks, inherited []string
	for _, st := range v.Stacks() {
		if st.Removed || !Matches(related, st.Name) {
			continue
		}
		inherited = append(inherited, usedRegistries(v, st)...)
		if !c.GetGrantsRecorded() && Matches(patterns, st.Name) {
			stacks, inherited = append(stacks, st.Name), append(inherited, u.used(v, st, holder)...)
		}
	}
	has := append(confine.Among(stacks), a.Grants...)
	inherited = slices.DeleteFunc(sorted(inherited), func(grant string) bool { return confine.Allows(has, grant) })
	a.Grants, a.Inherited = sorted(append(a.Grants, inherited...)), sorted(append(a.Inherited, inherited...))
	return a
}

// Matches reports whether one of the patterns of a holder matches a stack.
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

// used returns the narrowest grants for what a stack uses.
func (u Upgrade) used(v state.View, st *api.Stack, holder string) []string {
	all := probed(v, st.Name)
	for _, r := range inUse(v, st, holder) {
		all = append(all, confine.Grants(append(Reaches(v, r.Spec), earlierVolumes(v, r)...))...)
		if r.ConfinedTo == "" { // nothing checks these URLs before they are stored
			all = append(all, u.notified(v, r.Spec)...)
		}
	}
	return without(all, []string{""})
}

// earlierVolumes returns what the volumes of a release reach as earlier releases declared them: a Docker volume keeps
// the options that it was created with.
func earlierVolumes(v state.View, r *api.Release) (all []*api.Reach) {
	for _, old := range v.Releases(r.Stack) {
		for _, vol := range old.Spec.GetVolumes() {
			now := spec.Find(r.Spec.GetVolumes(), vol.Name)
			if old.Number < r.Number && now != nil && !now.External && !vol.External {
				all = append(all, confine.VolumeReaches(old.Spec, vol)...)
			}
		}
	}
	return all
}

// inUse returns the releases that a stack runs, is about to run, or would automatically roll back to. It ignores those
// that were confined during the upgrade, unless only they are left.
func inUse(v state.View, st *api.Stack, holder string) []*api.Release {
	confinedTo := func(holder string) []*api.Release {
		return slices.DeleteFunc(v.Releases(st.Name), func(r *api.Release) bool { return r.ConfinedTo != holder })
	}
	all := confinedTo("")
	if len(all) == 0 {
		all = confinedTo(holder)
	}
	if len(all) == 0 {
		return nil
	}
	current := map[uint64]bool{all[len(all)-1].Number: true, st.StableRelease: true}
	for _, svc := range v.ServicesOf(st.Name) {
		current[svc.Release] = true
	}
	return slices.DeleteFunc(all, func(r *api.Release) bool { return !current[r.Number] && r.Outcome != "" })
}

// probed returns the grants for the URLs that the strategies of a stack have requested while they weren't confined.
func probed(v state.View, stack string) (all []string) {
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

// notified returns the grants for the notify() of a stack. They have no path, which is often a credential.
func (u Upgrade) notified(v state.View, s *api.StackSpec) (all []string) {
	for _, n := range s.GetNotify() {
		secret := spec.Find(s.Secrets, n.Name)
		if n.Job || secret == nil {
			continue
		}
		// The stack's operator may have changed the current value of its own secret during the upgrade.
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
