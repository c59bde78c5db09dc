package draft

import (
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/volume/place"
	"orch/internal/prose"
)

// isSpread reports whether a group of slots, which share volumes and so have to run on one node, has data on several.
func (c *dataCheck) isSpread(group *place.Group) bool { return len(c.oneRowPerNode(group)) > 1 }

// oneRowPerNode returns one row for each node that has data of a group.
func (c *dataCheck) oneRowPerNode(group *place.Group) (rows []*api.Volume) {
	for _, slot := range group.Members {
		for _, d := range c.nextGroups.Data(slot) {
			own, candidates := c.ledger.PredictCopies(c.nextGroups, c.next.Name, slot, d)
			// A slot without a copy is sure to get the only candidate. Several candidates don't count, because it may
			// get the one beside the rest of its data.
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

// reportSpreadData reports a group for which isSpread holds. That is only a warning if the running stack has the group
// too, since an older release may have placed it like that.
func (c *dataCheck) reportSpreadData(group *place.Group) {
	existedBefore := c.formerGroup(group) != nil
	sharing := describeSharing(group)
	origin := group.Members[0].Service.Origin

	split := c.firstSplitVolume(group)
	switch {
	case split == nil: // different volumes are on different nodes, which a move can repair
		rows := c.oneRowPerNode(group)
		stays, moves := rows[0], rows[1]
		target := c.ledger.NodeName(stays)
		c.refuseUnless(existedBefore, origin,
			"%s, but %s is on node %q and %s on node %q: %s",
			sharing, describeRow(stays), target, describeRow(moves), c.ledger.NodeName(moves),
			c.moveFirst(moves, c.view.Node(stays.NodeId)))
	case existedBefore, split.isSharedAlready, c.draft.isRollback && c.canJoinAnyCopy(group, split):
		c.warn("%s, but the nodes %s each have a copy of %s, and tasks only see the one on their "+
			"node; %s, or set it to \"one\" to see how to merge them",
			sharing, prose.List(split.nodes), describedName(split.name), perNodeAdvice)
	default: // the replicas of one service have a copy each, and it is unclear which one a new service should get
		c.refuse(origin, "%s, but the nodes %s each have a copy of %s: run the new service near the one that "+
			"has them, or put task.slot into the name; %s, or set it to \"one\" to see how to merge them",
			sharing, prose.List(split.nodes), describedName(split.name), perNodeAdvice)
	}
}

// splitVolume is a volume or folder whose copies are in use on several nodes.
type splitVolume struct {
	name            string
	nodes           []string // their names, sorted
	isSharedAlready bool     // several services use the copies, so the release doesn't cause the problem
}

// firstSplitVolume returns the first of a group's shared volumes that is split, or nil.
func (c *dataCheck) firstSplitVolume(group *place.Group) *splitVolume {
	for _, name := range group.Shared {
		if nodes, services := c.copiesInUse(name); len(nodes) > 1 {
			return &splitVolume{name: name, nodes: nodes, isSharedAlready: services > 1}
		}
	}
	return nil
}

// canJoinAnyCopy reports whether a service that a rollback brings back can run beside one of the copies. All shared
// volumes must allow that, as with shared = True, and no other data of the group may be on a further node.
func (c *dataCheck) canJoinAnyCopy(group *place.Group, split *splitVolume) bool {
	for _, name := range group.Shared {
		if !c.nextGroups.MayStaySpread(name) {
			return false
		}
	}
	return len(c.oneRowPerNode(group)) <= len(split.nodes)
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
