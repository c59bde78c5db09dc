package draft

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/volume/place"
	"orch/internal/prose"
)

// A volume is on one node, so the slots that share it have to run there. If web and worker both mount "uploads", their
// slots form a group (place.Group), and "uploads" is in its Shared. Two things can keep a group from running:
//   - a misfit: no node suits all of its services, as when web needs zone a and worker needs zone b;
//   - spread data: its data is on several nodes already.
//
// A release that causes such a problem is refused. If the stack runs like that already, it only gets a warning, so that
// it stays deployable. That is the first argument of dataCheck.report.

const perNodeAdvice = `for a copy on each node, set copies = "per_node" (Compose: x-orch-copies)`

// checkGroup reports a group that can't run on one node, with a single reason.
func (c *dataCheck) checkGroup(g *place.Group) {
	tie := describeTie(g)
	old := c.formerGroup(g)
	origin, misfit := c.misfit(g)
	// With copies = "one", spread data has its own message, which says how to merge the copies.
	if misfit == "" && c.reportSeveralCopies(g, tie) {
		return
	}
	// If both reasons apply, the data comes first: a group that is spread already may go on running, with a warning.
	// But a playbook that has chosen its copies gets the misfit, because merging them wouldn't let the group run.
	hasChosenCopies := slices.ContainsFunc(g.Shared, func(name string) bool { return c.groups.Copies(name) != "" })
	if rows := c.rowsOfGroup(g); len(rows) > 1 && (misfit == "" || !hasChosenCopies) {
		c.reportSpreadData(g, tie, rows, old != nil)
		return
	}
	if misfit == "" {
		return
	}
	// The misfit is tolerated if the running group has one too, unless this release newly demands copies = "one".
	runsLikeThat := false
	if old != nil && !c.choosesOne(g) {
		_, oldMisfit := c.misfit(old)
		runsLikeThat = oldMisfit != ""
	}
	c.report(runsLikeThat, origin, "%s, but %s, or give each a volume of its own; "+perNodeAdvice+"; "+
		"if the data is the same on every node, declare it with pin = False (Compose: x-orch-pin: false)", tie, misfit)
}

// describeTie says why a group has to run on one node. It starts all messages about the group.
func describeTie(g *place.Group) string {
	services, _ := g.Services()
	var shared []string
	for _, name := range g.Shared {
		shared = append(shared, describedName(name))
	}
	tie := fmt.Sprintf("%s share %s, so they have to run on one node", namesOf(services), prose.List(shared))
	if len(services) == 1 {
		return "the tasks of " + tie
	}
	return tie
}

// formerGroup returns the group that g continues in the running stack, or nil if g is new. A group counts as new if it
// starts to share data that has copies already. Sharing another volume that doesn't exist yet changes nothing.
func (c *dataCheck) formerGroup(g *place.Group) *place.Group {
	for _, m := range g.Members {
		old := c.before.Of(m.Service.Name, m.Key)
		if old == nil {
			continue
		}
		isNewlyShared := func(name string) bool {
			return !slices.Contains(old.Shared, name) && len(c.ledger.Rows(c.stack.Name, dataNamed(name))) > 0
		}
		if !slices.ContainsFunc(g.Shared, isNewlyShared) {
			return old
		}
	}
	return nil
}

// dataNamed returns the data with a name, as far as the ledger needs it to find rows. Only folders start with a slash.
func dataNamed(name string) spec.Data {
	if strings.HasPrefix(name, "/") {
		return spec.Data{Kind: api.VolumeFolder, Name: name}
	}
	return spec.Data{Name: name}
}

// rowsOfGroup returns one row for each node that has data of a group. Copies that no slot uses count only if there is
// no choice between them.
func (c *dataCheck) rowsOfGroup(g *place.Group) (rows []*api.Volume) {
	for _, m := range g.Members {
		for _, d := range c.groups.Data(m) {
			// own has the copies that the slot uses already, and others the existing ones that it could get.
			own, others := c.ledger.PredictCopies(c.groups, c.stack.Name, m, d)
			if len(own) == 0 && len(others) == 1 {
				own = others
			}
			for _, row := range own {
				isNodeListed := slices.ContainsFunc(rows, func(r *api.Volume) bool { return r.NodeId == row.NodeId })
				// A copy doesn't tie the group if its node was removed, or if it still awaits adoption (Unowned).
				if c.view.Node(row.NodeId) != nil && !row.Unowned && !isNodeListed {
					rows = append(rows, row)
				}
			}
		}
	}
	return rows
}

// reportSpreadData reports a group whose data is on several nodes, of which rows has one each. That is only a warning
// if the group existed before, since an older release may have placed it like that.
func (c *dataCheck) reportSpreadData(g *place.Group, tie string, rows []*api.Volume, existedBefore bool) {
	origin := g.Members[0].Service.Origin
	needsOneCopy := slices.ContainsFunc(g.Shared, func(name string) bool { return !c.groups.MayStaySpread(name) })

	// The first case is one volume with copies on several nodes.
	for _, name := range g.Shared {
		nodes, services := c.copiesInUse(name)
		if len(nodes) < 2 {
			continue
		}
		// If several services use the copies, they live with them already, and the release doesn't cause the split.
		isSharedAlready := existedBefore || services > 1
		// With shared = True, a new service joins one of the copies, unless the group has data on yet another node.
		canJoinCopy := !needsOneCopy && len(rows) <= len(nodes)
		if isSharedAlready || canJoinCopy {
			c.warn("%s, but the nodes %s each have a copy of %s, and tasks only see the one on their "+
				"node; %s, or set it to \"one\" to see how to merge them",
				tie, prose.List(nodes), describedName(name), perNodeAdvice)
			return
		}
		c.refuse(origin, "%s, but the nodes %s each have a copy of %s: run the new service near the one that "+
			"has them, or put task.slot into the name; %s, or set it to \"one\" to see how to merge them",
			tie, prose.List(nodes), describedName(name), perNodeAdvice)
		return
	}

	// Otherwise, different volumes are on different nodes, which a move can repair.
	a, b := rows[0], rows[1]
	c.report(existedBefore, origin, "%s, but %s is on node %q and %s on node %q: run `orch volume move %s %s` first",
		tie, described(a), c.ledger.NodeName(a), described(b), c.ledger.NodeName(b), b.Id, c.ledger.NodeName(a))
}

// copiesInUse returns the sorted names of the nodes on which slots have a copy of some data, and how many services
// those slots belong to. Copies that only global services use don't count.
func (c *dataCheck) copiesInUse(name string) (nodes []string, services int) {
	users := map[string]bool{}
	for _, row := range c.ledger.Rows(c.stack.Name, dataNamed(name)) {
		if !row.Exists || len(row.Slots) == 0 || row.PerNode {
			continue
		}
		nodes = append(nodes, c.ledger.NodeName(row))
		for _, slot := range row.Slots {
			service, _, _ := strings.Cut(slot, ".")
			users[service] = true
		}
	}
	slices.Sort(nodes)
	return nodes, len(users)
}

// misfit returns why the services of a group can't share any node, with a way out, or "".
func (c *dataCheck) misfit(g *place.Group) (origin, why string) {
	services, slots := g.Services() // slots[i] is how many slots of services[i] are in the group
	var constraints []string
	for i, svc := range services {
		if why := replicasMisfit(svc, slots[i]); why != "" {
			return svc.Origin, why
		}
		if len(c.nodesFor(svc)) == 0 {
			return "", "" // it waits for a node anyway, which may suit the others, too
		}
		if all := svc.Placement.GetConstraints(); len(all) > 0 {
			origin = svc.Origin
			constraints = append(constraints, fmt.Sprintf("%s needs %s", svc.Name, strings.Join(all, " and ")))
		}
	}
	if len(c.nodesFor(services...)) > 0 {
		return "", ""
	}
	return origin, fmt.Sprintf("no node meets all of their constraints (%s): change these",
		strings.Join(constraints, "; "))
}

// replicasMisfit returns why that many replicas of a service can't run on one node, with a way out, or "".
func replicasMisfit(svc *api.ServiceSpec, replicas int) string {
	if svc.Mode == api.ModeJob {
		return "" // its tasks can run one after the other, as place.FitsOneNode assumes
	}
	if limit := int(svc.Placement.GetMaxPerNode()); limit > 0 && replicas > limit {
		return fmt.Sprintf("%q has %d replicas and max_per_node = %d: raise that", svc.Name, replicas, limit)
	}
	if replicas > 1 && len(svc.Task.HostPorts) > 0 {
		return fmt.Sprintf("each of the %d replicas of %q needs port %d of its node: run one replica",
			replicas, svc.Name, svc.Task.HostPorts[0].Port)
	}
	return ""
}

// checkSharedWithGlobal checks the volumes that a service shares with global ones, which have a copy on each node.
func (c *dataCheck) checkSharedWithGlobal(svc *api.ServiceSpec) {
	for _, d := range c.groups.Data(place.Member{Service: svc, Key: firstSlot}) {
		for _, global := range c.groups.Global(d.Name) {
			// A folder belongs to its host, so placement doesn't bring the two together for it (see place.Home.Beside).
			if d.Kind == api.VolumeFolder {
				continue
			}
			if global.Placement.GetNear() != "" {
				continue // it only runs beside another service, as the warning below advises
			}
			ownNodes, globalNodes := c.nodesFor(svc), c.nodesFor(global)
			switch {
			case len(ownNodes) > 0 && len(globalNodes) > 0 && len(c.nodesFor(svc, global)) == 0:
				old, oldGlobal := c.before.Service(svc.Name), c.before.Service(global.Name)
				runsLikeThat := old != nil && oldGlobal != nil && len(c.nodesFor(old, oldGlobal)) == 0
				c.report(runsLikeThat, svc.Origin,
					"%q and the global service %q share volume %q, but no node meets the constraints of both: "+
						"change these, or give each a volume of its own", svc.Name, global.Name, d.Name)
			case len(globalNodes) > 1:
				c.warn("the global service %q has a copy of volume %q on each node, and only sees the "+
					"data of %q where that runs; near = %q keeps it to these nodes",
					global.Name, d.Name, svc.Name, svc.Name)
			}
		}
	}
}

// warnOfMemoryVolumes warns of volumes in memory that several services mount. They hold no data, so they tie no task to
// a node.
func (c *dataCheck) warnOfMemoryVolumes() {
	for _, vol := range c.stack.Volumes {
		if vol.Options["type"] != api.MountTmpfs || len(c.view.Nodes()) < 2 {
			continue
		}
		placedFreely := filter(c.stack.Services, func(svc *api.ServiceSpec) bool {
			return spec.Mounts(svc.Task, vol.Name) && svc.Placement.GetNear() == "" && svc.Mode != api.ModeGlobal
		})
		if len(placedFreely) > 1 {
			c.warn("volume %q is in the memory of each node, so %s only share it on one node: "+
				"run one near the other", vol.Name, namesOf(placedFreely))
		}
	}
}

func namesOf(services []*api.ServiceSpec) string {
	names := map[string]bool{}
	for _, svc := range services {
		names[fmt.Sprintf("%q", svc.Name)] = true
	}
	return prose.List(slices.Sorted(maps.Keys(names)))
}
