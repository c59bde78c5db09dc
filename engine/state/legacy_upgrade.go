// Legacy: the agents and rows of clusters from before 0.2.0, which lack fields that are recorded now.

package state

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
)

// agentSetByFlags is AgentSet for agents up to set 10, which report no number.
func agentSetByFlags(n *api.Node) uint32 {
	set := uint32(oldestAgent)
	for _, r := range n.GetFacts().GetRuntimes() {
		switch { // each flag stands for the set that introduced it
		case r.Reloads:
			set = max(set, 10)
		case r.HostSettings:
			set = max(set, 8)
		case r.ImageHealth:
			set = max(set, 6)
		case r.Sidecars:
			set = max(set, 5)
		}
	}
	return set
}

// recordReleases gives the versions of an older cluster their releases, when its command set is raised. It goes from
// the oldest release to the newest, so the newest wins. A queued release has declared nothing yet.
func (w *writer) recordReleases(from, to uint32) {
	if from >= KnowsWriters || to < KnowsWriters {
		return
	}
	for _, st := range w.Stacks() {
		for _, r := range w.Releases(st.Name) {
			for _, s := range r.Spec.GetServices() {
				old := w.Version(spec.ServiceID(st.Name, s.Name), spec.Version(s.Task))
				if old != nil && r.Phase != api.PhaseQueued {
					w.put(versionTable, &api.Version{
						Id: old.Id, ServiceId: old.ServiceId, Hash: old.Hash, Task: old.Task, Release: r.Number,
					})
				}
			}
		}
	}
}

// After an upgrade, the leader grants each holder what its stacks already use (engine/security/grants). It does that
// once for grants in general, and once for registries. The cluster's row records both.

// repeatsUpgrade reports whether a command records either step again. The whole command is then refused as stale, even
// if its other step is new, because it could bring back grants that an admin has revoked since.
func (v View) repeatsUpgrade(m *api.PutAllowances) bool {
	repeatsGrants := m.GetRecorded() && v.Cluster().GrantsRecorded
	repeatsRegistries := m.GetRegistriesRecorded() && v.Cluster().RegistriesRecorded
	return repeatsGrants || repeatsRegistries
}

func (w *writer) recordUpgrade(m *api.PutAllowances) {
	if m.GetRecorded() {
		w.recordGrants()
	}
	if m.GetRegistriesRecorded() {
		c := proto.CloneOf(w.Cluster())
		c.RegistriesRecorded = true
		w.put(clusterTable, c)
	}
}

// recordGrants ends the upgrade to RecordsGrants. Operators who are logged in get the allowances of their roles.
func (w *writer) recordGrants() {
	for _, o := range w.Operators() {
		if holder := w.inferredRoleHolder(o); o.Holder == "" && holder != "" {
			o = proto.CloneOf(o)
			o.Holder = holder
			w.put(operatorTable, o)
			// After the put, the operator no longer counts as a holder, so this drops any allowance under its own name.
			w.pruneAllowance(ownHolder(o.Name))
		}
	}
	c := proto.CloneOf(w.Cluster())
	c.GrantsRecorded = true // after the loop, because inferredRoleHolder then finds nothing
	w.put(clusterTable, c)
}

// inferredRoleHolder returns the holder for an operator who logged in before the cluster recorded grants, and whose row
// therefore doesn't name its role. It returns "" unless exactly one role has the operator's stacks. A login copies
// them from its role, so they are in the same order. Only deploy can be limited to stacks, so o.Role adds nothing.
func (v View) inferredRoleHolder(o *api.Operator) (holder string) {
	if o.Login == "" || len(o.Stacks) == 0 || v.Cluster().GetGrantsRecorded() {
		return ""
	}
	for _, r := range v.Cluster().GetLogin().GetRoles() {
		if slices.Equal(r.GetStacks(), o.Stacks) {
			if holder != "" {
				return ""
			}
			holder = GroupHolder + r.Group
		}
	}
	return holder
}
