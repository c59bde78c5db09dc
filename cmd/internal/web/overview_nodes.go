package web

import (
	"cmp"
	"fmt"
	"slices"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
)

const (
	// shownNodes is how many nodes the overview shows.
	shownNodes = 24
	// shownTiles is the number of tasks above which a tile stands for all of a service's tasks in one state.
	shownTiles = 1500
	// shownGroups is how many of those tiles a node has.
	shownGroups = 30
)

// nodeCard is the top of a node in the overview.
type nodeCard struct {
	Name  link
	State badge
	Text  string
	Load  []fact
}

// nodeCards returns the nodes with their load and their tasks, after the tasks that have no node.
func (s *clusterState) nodeCards(used nodeLoads) *tree.Element {
	byNode := s.tasksByNode()
	var items []*tree.Element
	add := func(id, name string, c nodeCard) {
		tasks := byNode[id]
		slices.SortFunc(tasks, func(a, b *api.Task) int { return cli.CompareIDs(a.Id, b.Id) })
		var tiles *tree.Element
		label := "Tasks: " + c.Name.Text
		if len(tasks) == 0 {
			tiles = element("tiles:"+name, "overview-no-tasks", nil)
		} else if len(s.tasks.Tasks) > shownTiles {
			tiles = element("tiles:"+name, "tiles", label, s.tileGroups(name, c.Name.Address, tasks)...)
		} else {
			tiles = s.tiles("tiles:"+name, label, tasks, (*api.Task).GetSlotId)
		}
		head := element("head:"+name, "overview-node", c)
		frame := card{Class: "node"}
		if id == "" {
			frame.Class += " unplaced"
		}
		items = append(items, frame.element("node:"+name, head, tiles))
	}
	if waiting := byNode[""]; len(waiting) > 0 {
		first := slices.MinFunc(waiting, func(a, b *api.Task) int { return cli.CompareIDs(a.Id, b.Id) })
		add("", "", nodeCard{
			Name: link{Text: "No node yet"}, State: badge{fmt.Sprintf("%d waiting", len(waiting)), warn},
			Text: api.TaskReason(first),
		})
	}
	all := urgentFirst(s.sortedNodes(), shownNodes, func(n *api.Node) tone { return s.nodeState(n).Tone })
	shown, more := firstOf(all, shownNodes, false, nodesSection.Address)
	for _, n := range shown {
		add(n.Id, n.Name, nodeCard{
			link{n.Name, pathOf("node", n.Name)}, s.nodeState(n), s.nodeRole(n), loadFacts(used[n.Name]),
		})
	}
	return element("nodes", "overview-section", card{Title: "Nodes", More: more}, items...)
}

// tileGroups returns a tile for the tasks that have the same service, state and version. If there are too many, the
// last one leads to address.
func (s *clusterState) tileGroups(node, address string, tasks []*api.Task) (items []*tree.Element) {
	type kind struct {
		service string
		state   badge
		isNew   bool
	}
	var kinds []kind
	counts := map[kind]int{}
	for _, t := range tasks {
		k := kind{t.ServiceId, taskBadge(t), s.isNew(t)}
		counts[k]++
		if counts[k] == 1 {
			kinds = append(kinds, k)
		}
	}
	kinds = urgentFirst(kinds, shownGroups, func(k kind) tone {
		if k.isNew && k.state.Tone == good {
			return busy
		}
		return k.state.Tone
	})
	rest := len(tasks)
	for _, k := range kinds[:min(len(kinds), shownGroups)] {
		rest -= counts[k]
		id := fmt.Sprintf("group:%s:%s:%s:%t", node, k.service, k.state.Text, k.isNew)
		items = append(items, element(id, "tile", tile{
			pathOf("service", k.service), fmt.Sprintf("%s × %d", k.service, counts[k]),
			fmt.Sprintf("%s: %d %s", k.service, counts[k], k.state.Text), k.state, k.isNew,
		}))
	}
	if rest > 0 {
		address = cmp.Or(address, stacksSection.Address)
		items = append(items, element("group:"+node, "tile", tile{
			Address: address, Name: fmt.Sprintf("%d more", rest), State: badge{"tasks", idle},
		}))
	}
	return items
}
