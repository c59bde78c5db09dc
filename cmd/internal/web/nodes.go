package web

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"

	"orch/cmd/internal/render"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/volume/drain"
)

// shownNodeRows is how many nodes their table has at first.
const shownNodeRows = 100

// nodes is the view of all nodes.
func (s *session) nodes(q url.Values) content {
	volumes := &listedVolumes{}
	return func(ctx context.Context, cs *clusterState) (*tree.Element, error) {
		columns := []string{"Node", "State", "CPU now", "Memory", "Disk", "Tasks", "Version"}
		if cs.may("drain-node") {
			columns = append(columns, "")
			s.loadVolumes(ctx, volumes, &api.ListVolumesRequest{})
		}
		used, tasks := cs.used(), cs.tasksByNode()
		all := urgentFirst(cs.sortedNodes(), shownNodeRows, func(n *api.Node) tone { return cs.nodeState(n).Tone })
		shown, more := firstOf(all, shownNodeRows, q.Has("all"), "/nodes?all")
		var rows []row
		for _, n := range shown {
			why := cmp.Or(cs.nodes.Unfit[n.Id], cs.dockerError(n))
			if n.Status != api.NodeUp {
				why = render.NodeStatusReason(n)
			}
			cells := []cell{
				{Text: n.Name, Address: pathOf("node", n.Name), Note: cs.nodeRole(n)},
				{State: cs.nodeState(n), Note: why},
			}
			for _, f := range loadFacts(used[n.Name]) {
				cells = append(cells, f.Value)
			}
			cells = append(cells, cell{Text: fmt.Sprint(len(tasks[n.Id]))}, cell{Text: n.Facts.GetVersion()})
			if cs.may("drain-node") {
				cells = append(cells, cell{Buttons: cs.nodeButtons(n, tasks[n.Id], volumes)})
			}
			rows = append(rows, row{n.Name, cells})
		}
		h := heading{Title: "Nodes", Facts: used.facts()}
		if len(cs.info.Engines) > 0 {
			h.Text = render.Quorum(cs.info.Engines)
		}
		if more.Address != "" {
			h.Buttons = linkButton(more.Text, more.Address)
		}
		list := table{Class: "node-list", Columns: columns, Empty: empty{Title: "No nodes are known"}}
		return pageOf(element("node-head", "heading", h), list.element("nodes", rows)), nil
	}
}

// nodeState returns the most important thing about the state of a node.
func (s *clusterState) nodeState(n *api.Node) badge {
	switch {
	case n.Status != api.NodeUp:
		return badgeOf(n.Status)
	case s.nodes.Unfit[n.Id] != "":
		return badge{"unfit", bad}
	case n.Availability == api.NodePause:
		return badge{"paused", warn}
	case n.Availability != api.NodeDrain && s.dockerError(n) != "":
		return badge{"Docker unavailable", warn}
	case n.Availability != api.NodeDrain:
		return badgeOf(n.Status)
	}
	isHere := func(t *api.Task) bool { return t.NodeId == n.Id }
	if slices.ContainsFunc(s.tasks.Tasks, isHere) || len(drain.Sleepers(s.stacks, n.Name)) > 0 {
		return badge{"draining", busy}
	}
	return badge{"drained", idle}
}

// dockerError returns why a node can't use Docker. Like the doctor, it ignores that while no service needs Docker.
func (s *clusterState) dockerError(n *api.Node) string {
	why := spec.RuntimeError(n, api.RuntimeDocker)
	usesDocker := func(svc *api.ServiceStatus) bool { return svc.Runtime == api.RuntimeDocker }
	needsDocker := func(st *api.StackStatus) bool { return slices.ContainsFunc(st.Services, usesDocker) }
	if why == "" || !slices.ContainsFunc(s.stacks, needsDocker) {
		return ""
	}
	return why
}

func (s *clusterState) nodeRole(n *api.Node) string {
	if n.Id == s.nodes.Leader {
		return cmp.Or(api.RoleName(n.Role), "engine") + ", leader"
	}
	return api.RoleName(n.Role)
}
