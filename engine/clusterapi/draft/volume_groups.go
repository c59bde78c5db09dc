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

const perNodeAdvice = `for a copy on each node, set copies = "per_node" (Compose: x-orch-copies)`

// together refuses a group that can't run on one node.
func (c *dataCheck) together(g *place.Group) {
	services, _ := g.Services()
	var shared []string
	for _, name := range g.Shared {
		shared = append(shared, describedName(name))
	}
	tie := fmt.Sprintf("%s share %s, so they have to run on one node", namesOf(services), prose.List(shared))
	if len(services) == 1 {
		tie = "the tasks of " + tie
	}
	old := c.formerGroup(g)
	origin, why := c.misfit(g)
	if why == "" && c.severalCopies(g, tie) {
		return
	}
	isChosen := slices.ContainsFunc(g.Shared, func(name string) bool { return c.groups.Copies(name) != "" })
	if rows := c.rowsOfGroup(g); len(rows) > 1 && (why == "" || !isChosen) {
		c.apart(g, tie, rows, old != nil)
		return
	}
	if why != "" {
		was := ""
		if old != nil && !c.choosesOne(g) {
			_, was = c.misfit(old)
		}
		c.report(was != "", origin, "%s, but %s, or give each a volume of its own; "+perNodeAdvice+"; "+
			"if the data is the same on every node, declare it with pin = False (Compose: x-orch-pin: false)", tie, why)
	}
}

// formerGroup returns the group of the running stack that shares all of g's data that exists, or nil.
func (c *dataCheck) formerGroup(g *place.Group) *place.Group {
	for _, m := range g.Members {
		old := c.before.Of(m.Service.Name, m.Key)
		if old != nil && !slices.ContainsFunc(g.Shared, func(name string) bool {
			return !slices.Contains(old.Shared, name) && len(c.ledger.Rows(c.stack.Name, dataNamed(name))) > 0
		}) {
			return old
		}
	}
	return nil
}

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
			own, others := c.ledger.Known(c.groups, c.stack.Name, m, d)
			if len(own) == 0 && len(others) == 1 {
				own = others
			}
			for _, row := range own {
				if c.view.Node(row.NodeId) != nil && !row.Unowned &&
					!slices.ContainsFunc(rows, func(r *api.Volume) bool { return r.NodeId == row.NodeId }) {
					rows = append(rows, row)
				}
			}
		}
	}
	return rows
}

// apart reports a group whose data is on several nodes. An older release may have placed it like that.
func (c *dataCheck) apart(g *place.Group, tie string, rows []*api.Volume, joinedBefore bool) {
	origin := g.Members[0].Service.Origin
	needsOne := slices.ContainsFunc(g.Shared, func(name string) bool { return !c.groups.MayStaySpread(name) })
	for _, name := range g.Shared {
		var nodes []string
		services := map[string]bool{}
		for _, row := range c.ledger.Rows(c.stack.Name, dataNamed(name)) {
			if row.Exists && len(row.Slots) > 0 && !row.PerNode {
				nodes = append(nodes, c.ledger.NodeName(row))
				for _, slot := range row.Slots {
					service, _, _ := strings.Cut(slot, ".")
					services[service] = true
				}
			}
		}
		if slices.Sort(nodes); len(nodes) < 2 {
			continue
		}
		if joinedBefore || len(services) > 1 || !needsOne && len(rows) <= len(nodes) {
			c.report(true, origin, "%s, but the nodes %s each have a copy of %s, and tasks only see the one on their "+
				"node; %s, or set it to \"one\" to see how to merge them",
				tie, prose.List(nodes), describedName(name), perNodeAdvice)
			return
		}
		c.report(false, origin, "%s, but the nodes %s each have a copy of %s: run the new service near the one that "+
			"has them, or put task.slot into the name; %s, or set it to \"one\" to see how to merge them",
			tie, prose.List(nodes), describedName(name), perNodeAdvice)
		return
	}
	a, b := rows[0], rows[1]
	c.report(joinedBefore, origin, "%s, but %s is on node %q and %s on node %q: run `orch volume move %s %s` first",
		tie, described(a), c.ledger.NodeName(a), described(b), c.ledger.NodeName(b), b.Id, c.ledger.NodeName(a))
}

// misfit returns why the services of a group can't share any node, with a way out, or "".
func (c *dataCheck) misfit(g *place.Group) (origin, why string) {
	services, slots := g.Services()
	var constraints []string
	for i, svc := range services {
		switch most := int(svc.Placement.GetMaxPerNode()); {
		case svc.Mode == api.ModeJob:
		case most > 0 && slots[i] > most:
			return svc.Origin, fmt.Sprintf("%q has %d replicas and max_per_node = %d: raise that",
				svc.Name, slots[i], most)
		case slots[i] > 1 && len(svc.Task.HostPorts) > 0:
			return svc.Origin, fmt.Sprintf("each of the %d replicas of %q needs port %d of its node: run one replica",
				slots[i], svc.Name, svc.Task.HostPorts[0].Port)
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

// besideGlobal checks the volumes that a service shares with global ones, which have a copy on each of their nodes.
func (c *dataCheck) besideGlobal(svc *api.ServiceSpec) {
	for _, d := range c.groups.Data(place.Member{Service: svc, Key: "1"}) {
		for _, global := range c.groups.Global(d.Name) {
			if d.Kind == api.VolumeFolder || global.Placement.GetNear() != "" {
				continue
			}
			mine, theirs := c.nodesFor(svc), c.nodesFor(global)
			switch {
			case len(mine) > 0 && len(theirs) > 0 && len(c.nodesFor(svc, global)) == 0:
				old, oldGlobal := c.before.Service(svc.Name), c.before.Service(global.Name)
				c.report(old != nil && oldGlobal != nil && len(c.nodesFor(old, oldGlobal)) == 0, svc.Origin,
					"%q and the global service %q share volume %q, but no node meets the constraints of both: "+
						"change these, or give each a volume of its own", svc.Name, global.Name, d.Name)
			case len(theirs) > 1:
				c.report(true, "", "the global service %q has a copy of volume %q on each node, and only sees the "+
					"data of %q where that runs; near = %q keeps it to these nodes",
					global.Name, d.Name, svc.Name, svc.Name)
			}
		}
	}
}

// inMemory warns of volumes in memory that several services mount. They hold no data, so they tie no task to a node.
func (c *dataCheck) inMemory() {
	for _, vol := range c.stack.Volumes {
		if vol.Options["type"] != api.MountTmpfs || len(c.view.Nodes()) < 2 {
			continue
		}
		free := slices.DeleteFunc(slices.Clone(c.stack.Services), func(svc *api.ServiceSpec) bool {
			return !spec.Mounts(svc.Task, vol.Name) || svc.Placement.GetNear() != "" || svc.Mode == api.ModeGlobal
		})
		if len(free) > 1 {
			c.report(true, "", "volume %q is in the memory of each node, so %s only share it on one node: "+
				"run one near the other", vol.Name, namesOf(free))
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
