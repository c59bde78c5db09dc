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
// it stays deployable.

const perNodeAdvice = `for a copy on each node, set copies = "per_node" (Compose: x-orch-copies)`

// checkGroup reports a group that can't run on one node, with a single reason.
func (c *dataCheck) checkGroup(group *place.Group) {
	old := c.formerGroup(group)
	misfit := c.misfit(group)
	// With copies = "one", spread data has its own message, which says how to merge the copies.
	if misfit == nil && c.reportSeveralCopies(group) {
		return
	}
	rows := c.oneRowPerNode(group)
	isSpread := len(rows) > 1
	isChosen := func(name string) bool { return c.nextGroups.Copies(name) != "" }
	switch {
	case misfit != nil && slices.ContainsFunc(group.Shared, isChosen):
		c.reportMisfit(group, old, misfit) // merging the copies wouldn't let the group run
	case isSpread:
		c.reportSpreadData(group, old, rows) // a group that is spread already may go on running despite a misfit
	case misfit != nil:
		c.reportMisfit(group, old, misfit)
	}
}

// reportMisfit refuses a misfit, unless the running group old has one too and the release doesn't add copies = "one".
func (c *dataCheck) reportMisfit(group, old *place.Group, misfit *spec.Problem) {
	existsAlready := old != nil && !c.addsCopiesOne(group) && c.misfit(old) != nil
	c.refuseUnless(existsAlready, misfit.Origin, "%s, but %s, or give each a volume of its own; "+perNodeAdvice+"; "+
		"if the data is the same on every node, declare it with pin = False (Compose: x-orch-pin: false)",
		describeSharing(group), misfit.Text)
}

// describeSharing says why a group has to run on one node. It starts all messages about the group.
func describeSharing(group *place.Group) string {
	services, _ := group.Services()
	var shared []string
	for _, name := range group.Shared {
		shared = append(shared, describedName(name))
	}
	sharing := fmt.Sprintf("%s share %s, so they have to run on one node", namesOf(services), prose.List(shared))
	if len(services) == 1 {
		return "the tasks of " + sharing
	}
	return sharing
}

// formerGroup returns the group that a group continues in the running stack, or nil if it is new. A group counts as new
// if it starts to share data that has copies already. Sharing another volume that doesn't exist yet changes nothing.
func (c *dataCheck) formerGroup(group *place.Group) *place.Group {
	for _, slot := range group.Members {
		old := c.oldGroups.Of(slot.Service.Name, slot.Key)
		if old == nil {
			continue
		}
		isNewlyShared := func(name string) bool {
			return !slices.Contains(old.Shared, name) && len(c.ledger.Rows(c.next.Name, dataNamed(name))) > 0
		}
		if !slices.ContainsFunc(group.Shared, isNewlyShared) {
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

// oneRowPerNode returns one row for each node that has data of a group. An unused copy only counts if it is the only
// one: a slot is sure to get that, while of several it may get the one beside the rest of its data.
func (c *dataCheck) oneRowPerNode(group *place.Group) (rows []*api.Volume) {
	for _, slot := range group.Members {
		for _, d := range c.nextGroups.Data(slot) {
			own, candidates := c.ledger.PredictCopies(c.nextGroups, c.next.Name, slot, d)
			if len(own) == 0 && len(candidates) == 1 {
				own = candidates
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
func (c *dataCheck) reportSpreadData(group, old *place.Group, rows []*api.Volume) {
	existedBefore := old != nil
	sharing := describeSharing(group)
	origin := group.Members[0].Service.Origin
	mustNotSpread := func(name string) bool { return !c.nextGroups.MayStaySpread(name) }
	needsOneCopy := slices.ContainsFunc(group.Shared, mustNotSpread)

	// The first case is one volume with copies on several nodes.
	for _, name := range group.Shared {
		nodes, services := c.copiesInUse(name)
		if len(nodes) < 2 {
			continue
		}
		// If several services use the copies, they live with them already, and the release doesn't cause the split.
		isSharedAlready := existedBefore || services > 1
		// With shared = True, a new service joins one of the copies, unless its other data keeps it away from them.
		hasDataElsewhere := len(rows) > len(nodes)
		canJoinCopy := !needsOneCopy && !hasDataElsewhere
		if isSharedAlready || canJoinCopy {
			c.warn("%s, but the nodes %s each have a copy of %s, and tasks only see the one on their "+
				"node; %s, or set it to \"one\" to see how to merge them",
				sharing, prose.List(nodes), describedName(name), perNodeAdvice)
			return
		}
		c.refuse(origin, "%s, but the nodes %s each have a copy of %s: run the new service near the one that "+
			"has them, or put task.slot into the name; %s, or set it to \"one\" to see how to merge them",
			sharing, prose.List(nodes), describedName(name), perNodeAdvice)
		return
	}

	// Otherwise, different volumes are on different nodes, which a move can repair.
	a, b := rows[0], rows[1]
	c.refuseUnless(existedBefore, origin,
		"%s, but %s is on node %q and %s on node %q: run `orch volume move %s %s` first",
		sharing, describeRow(a), c.ledger.NodeName(a), describeRow(b), c.ledger.NodeName(b), b.Id, c.ledger.NodeName(a))
}

// copiesInUse returns the sorted names of the nodes on which slots have a copy of some data, and how many services
// those slots belong to. Copies that only global services use don't count.
func (c *dataCheck) copiesInUse(name string) (nodes []string, services int) {
	users := map[string]bool{}
	for _, row := range c.ledger.Rows(c.next.Name, dataNamed(name)) {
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

// misfit returns why the services of a group can't share any node, with a way out, or nil.
func (c *dataCheck) misfit(group *place.Group) *spec.Problem {
	services, slots := group.Services() // slots[i] is how many slots of services[i] are in the group
	var origin string
	var constraints []string
	for i, svc := range services {
		if why := replicasMisfit(svc, slots[i]); why != "" {
			return &spec.Problem{Origin: svc.Origin, Text: why}
		}
		if len(c.nodesFor(svc)) == 0 {
			return nil // it waits for a node anyway, which may suit the others, too
		}
		if all := svc.Placement.GetConstraints(); len(all) > 0 {
			origin = svc.Origin
			constraints = append(constraints, fmt.Sprintf("%s needs %s", svc.Name, strings.Join(all, " and ")))
		}
	}
	if len(c.nodesFor(services...)) > 0 {
		return nil
	}
	why := fmt.Sprintf("no node meets all of their constraints (%s): change these", strings.Join(constraints, "; "))
	return &spec.Problem{Origin: origin, Text: why}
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

func namesOf(services []*api.ServiceSpec) string {
	names := map[string]bool{}
	for _, svc := range services {
		names[fmt.Sprintf("%q", svc.Name)] = true
	}
	return prose.List(slices.Sorted(maps.Keys(names)))
}
