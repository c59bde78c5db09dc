package web

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"strings"

	"orch/cmd/internal/render"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
)

// overview is the view of the whole cluster: what needs a person, the stacks, and the nodes with their tasks. The
// parameter "all" names a list that is shown in full.
func (s *session) overview(q url.Values) content {
	diagnose := s.watcher.examiner.follow()
	canaries := canaryTraffic{}
	return func(ctx context.Context, cs *clusterState) (*tree.Element, error) {
		used := cs.used()
		return pageOf(
			element("summary", "heading", cs.summary(used)),
			s.attention(ctx, cs, diagnose(cs), canaries, q.Get("all") == "attention"),
			cs.stackCards(q.Get("all") == "stacks"),
			cs.nodeCards(used),
			cs.networkTable(q.Get("all") == "networks"),
		), nil
	}
}

// states returns a text that changes with the state of the leader, a node, a stack or a service.
func (s *clusterState) states() string {
	var out strings.Builder
	fmt.Fprintln(&out, s.info.Leader)
	for _, n := range s.nodes.Nodes {
		fmt.Fprintln(&out, n.Status, n.Availability, s.nodes.Unfit[n.Id], s.dockerError(n))
	}
	for _, st := range s.stacks {
		fmt.Fprintln(&out, st.Release, st.Outcome)
		for _, svc := range st.Services {
			fmt.Fprintln(&out, serviceBadge(st, svc), svc.Ready)
		}
	}
	return out.String()
}

// summary returns the heading of the overview.
func (s *clusterState) summary(used nodeLoads) heading {
	h := heading{Title: cmp.Or(s.info.Cluster.GetName(), "Cluster")}
	if len(s.info.Engines) > 0 {
		h.Text = render.Quorum(s.info.Engines)
	}
	up, services := 0, 0
	for _, n := range s.nodes.Nodes {
		if n.Status == api.NodeUp {
			up++
		}
	}
	for _, st := range s.stacks {
		services += len(st.Services)
	}
	h.Facts = append([]fact{
		{"Nodes", cell{Text: fmt.Sprintf("%d of %d up", up, len(s.nodes.Nodes))}},
		{"Stacks", cell{Text: fmt.Sprint(len(s.stacks))}},
		{"Services", cell{Text: fmt.Sprint(services)}},
		{"Tasks", cell{Text: fmt.Sprint(len(s.tasks.Tasks))}},
	}, used.facts()...)
	return h
}

// shownNetworks is how many networks the overview lists at first.
const shownNetworks = 5

func (s *clusterState) networkTable(showAll bool) *tree.Element {
	if len(s.networks) == 0 {
		return nil
	}
	shown, more := firstOf(s.networks, shownNetworks, showAll, "/?all=networks#networks")
	var rows []row
	for _, n := range shown {
		traffic := "not encrypted"
		if n.Network.Spec.GetEncrypted() {
			traffic = "encrypted"
		}
		if n.Network.Spec.GetInternal() {
			traffic += ", internal"
		}
		if n.Network.Spec.GetShared() {
			traffic += ", shared"
		}
		rows = append(rows, row{n.Network.Id, []cell{
			{Text: n.Network.Id}, {Text: n.Network.Subnet, IsCode: true}, {Text: fmt.Sprint(len(n.Services))},
			{Text: fmt.Sprint(len(n.Tasks))}, {Text: traffic},
		}})
	}
	columns := []string{"Network", "Subnet", "Services", "Tasks", "Traffic"}
	return element("networks", "overview-section", card{Title: "Networks", More: more},
		table{Columns: columns}.element("network-list", rows))
}
