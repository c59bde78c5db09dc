package draft

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
)

// checkReplicasOfWriter refuses to give a service more replicas if they would write to one volume or folder, and the
// stack doesn't say what that means. On one node they would corrupt a database's files, and on two they would split its
// rows.
func (c *dataCheck) checkReplicasOfWriter(svc *api.ServiceSpec) {
	count := spec.MaxReplicas(svc)
	if svc.Mode != api.ModeReplicated || count <= 1 {
		return
	}
	if c.draft.isRollback || c.hasDeclaredReplicas(svc) {
		return // the stack has run like that, or its Compose file asks for it
	}
	for _, m := range svc.Task.Mounts {
		name := spec.SourceOf(c.next, svc.Name, m)
		choice := c.missingChoice(m, name)
		if choice == "" || count <= c.toleratedReplicas(svc.Name, m) {
			continue
		}
		advice := "if the program can share its files, which a database can't, set " + choice +
			"; if it replicates its data itself, put task.slot into that name"
		if spec.HasYAMLOrigin(svc) {
			advice = "if the program can share its files, which a database can't, set deploy.replicas in the " +
				"Compose file"
		}
		c.refuse(svc.Origin, "service %q can't have %d replicas, because they would all write to %s: %s",
			svc.Name, count, describedName(name), advice)
	}
}

// missingChoice returns the arguments that would let several replicas write to a mount, or "" if they may already. name
// is the mount's source.
func (c *dataCheck) missingChoice(m *api.Mount, name string) string {
	if api.PerTask(name) || c.nextGroups.Copies(name) != "" {
		return ""
	}
	if spec.IsOnSharedStorage(m, spec.DeclaredVolume(c.next, m.Source)) {
		if spec.IsExclusive(m) {
			return "shared = True"
		}
		return ""
	}
	isSharedOnOneNode := m.Shared && c.nextGroups.TiesToOneNode(name) // all writers see the same files
	if !spec.WritesData(m) || isSharedOnOneNode {
		return ""
	}
	return `copies = "one" (the same files for all) or "per_node"`
}

// hasDeclaredReplicas reports whether a service is from a Compose file that gives it several replicas.
func (c *dataCheck) hasDeclaredReplicas(svc *api.ServiceSpec) bool {
	if !isFromCompose(svc) {
		return false
	}
	return c.draft.isFromPlaybook() || spec.MaxReplicas(serviceIn(lastDeployment(c.view, c.next.Name), svc.Name)) > 1
}

// toleratedReplicas returns with how many replicas a service writes to a mount's source already, or was last deployed
// to.
func (c *dataCheck) toleratedReplicas(service string, m *api.Mount) (count int32) {
	writesThere := func(old *api.Mount) bool { return old.Source == m.Source && !old.ReadOnly }
	for _, stack := range []*api.StackSpec{c.old, lastDeployment(c.view, c.next.Name).GetSpec()} {
		svc := spec.Find(stack.GetServices(), service)
		if slices.ContainsFunc(svc.GetTask().GetMounts(), writesThere) {
			count = max(count, spec.MaxReplicas(svc))
		}
	}
	return count
}
