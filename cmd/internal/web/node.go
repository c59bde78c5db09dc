package web

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"orch/cmd/internal/clients"
	"orch/cmd/internal/load"
	"orch/cmd/internal/render"
	"orch/cmd/internal/web/chart"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
)

const (
	// shownOnNode is how many tasks, and how many volumes, the page of a node lists at first.
	shownOnNode = 50
	// volumesLife is the time between two lists of volumes on pages about something else. Each asks their nodes.
	volumesLife = 10 * time.Second
)

// listedVolumes are the volumes of a node, of a stack or of the cluster.
type listedVolumes = recent[api.ListVolumesResponse]

func (s *session) loadVolumes(ctx context.Context, volumes *listedVolumes, request *api.ListVolumesRequest) {
	volumes.refresh(ctx, "", volumesLife, clients.Bind(s.client.ListVolumes, request))
}

// node is the view of one node.
func (s *session) node(name string, q url.Values) content {
	volumes := &listedVolumes{}
	var history recent[api.GetUsageResponse]
	diagnose := s.watcher.examiner.follow()
	longHistory := newLongHistory(pathOf("node", name), q)
	return func(ctx context.Context, cs *clusterState) (*tree.Element, error) {
		n := cs.nodeNamed(name)
		if n == nil {
			return nil, connect.NewError(connect.CodeNotFound, fmt.Errorf("there is no node %q", name))
		}
		s.loadVolumes(ctx, volumes, &api.ListVolumesRequest{Node: name})
		if n.Status == api.NodeUp {
			history.refresh(ctx, "", historyEvery, clients.Bind(s.client.GetUsage, cs.nodeHistoryRequest()))
		}
		tasks := cs.tasksOf(func(t *api.Task) bool { return t.NodeId == n.Id })
		h := heading{Title: n.Name, State: cs.nodeState(n), Facts: cs.nodeFacts(n)}
		if n.Status == api.NodeUp {
			h.Buttons = linkButton("What if it is lost?", "/what-if?node="+url.QueryEscape(n.Name))
		}
		h.Buttons = append(h.Buttons, cs.nodeButtons(n, tasks, volumes)...)
		all := pathOf("node", name) + "?all"
		var ranges, charts *tree.Element
		if n.Status == api.NodeUp || longHistory.isChosen() { // a node that is down can't send its history
			ranges = longHistory.choices()
		}
		if longHistory.isChosen() {
			charts = longHistory.charts(ctx, s.client, &api.GetHistoryRequest{Node: name}, hostHistoryCharts)
		} else {
			charts = cs.nodeCharts(n, history)
		}
		items := []*tree.Element{h.element()}
		items = append(items, cs.nodeProblems(n, diagnose(cs), q.Has("all"), all)...)
		items = append(items,
			ranges, charts, cs.nodeTasks(tasks, q.Has("all"), all), nodeVolumeTable(volumes, q.Has("all"), all))
		return pageOf(items...), nil
	}
}

func (s *clusterState) nodeFacts(n *api.Node) []fact {
	f := n.Facts
	var runtimes, labels []link
	for _, r := range f.GetRuntimes() {
		if r.Error == "" {
			runtimes = append(runtimes, link{Text: strings.TrimSpace(r.Name + " " + r.Version)})
		} else {
			runtimes = append(runtimes, link{Text: r.Name + " (unavailable)"})
		}
	}
	for _, key := range slices.Sorted(maps.Keys(n.Labels)) {
		labels = append(labels, link{Text: key + "=" + n.Labels[key]})
	}
	availability := map[string]string{api.NodePause: "paused", api.NodeDrain: "drained"}[n.Availability]
	if s.nodeState(n).Tone != bad {
		availability = "" // the badge has it
	}
	return []fact{
		{"Role", cell{Text: s.nodeRole(n)}},
		{"Availability", cell{Text: availability}},
		{"Address", cell{Text: f.GetAddress(), IsCode: true}},
		{"Hostname", cell{Text: f.GetHostname()}},
		{"Platform", cell{Text: strings.Trim(f.GetOs()+"/"+f.GetArch(), "/")}},
		{"Version", cell{Text: f.GetVersion()}},
		{"Runtimes", cell{Links: runtimes}},
		{"Labels", cell{Links: labels}},
	}
}

// nodeCharts returns what a node uses now and has used in the last hour, or nil if it isn't up.
func (s *clusterState) nodeCharts(n *api.Node, history recent[api.GetUsageResponse]) *tree.Element {
	if n.Status != api.NodeUp {
		return nil
	}
	cpus, memory := load.NodeHistory(history.response, n.Name)
	usage := history.response.GetNodes()[n.Name]
	for i := range cpus {
		cpus[i].Value = min(100, 100*cpus[i].Value/float64(max(usage.GetCpus(), 1)))
	}
	capacity := chart.ConstantLimit("capacity", float64(usage.GetMemoryTotal()), memory)
	draw := func(id, title string, unit chart.Unit, samples []load.Sample, limit chart.Limit) *tree.Element {
		return chartOf(id, chart.Spec{
			Title: title, Unit: unit, From: history.at.Add(-time.Hour), To: history.at,
			Series: []chart.Series{{Samples: samples}}, Limit: limit,
		})
	}
	var now *tree.Element
	if used := s.used()[n.Name]; used != nil {
		now = element("load", "node-load", loadFacts(used))
	}
	if history.err != nil {
		return group("charts", "cards", failedPart("charts", history.err), now)
	}
	return group("charts", "cards",
		draw("cpu", "CPU, last hour", chart.Percent, cpus, chart.Limit{}),
		draw("memory", "Memory, last hour", chart.Bytes, memory, capacity), now)
}

func (s *clusterState) nodeTasks(tasks []*api.Task, showAll bool, address string) *tree.Element {
	tasks = urgentFirst(tasks, shownOnNode, func(t *api.Task) tone { return taskBadge(t).Tone })
	shown, more := firstOf(tasks, shownOnNode, showAll, address)
	used := map[string]*load.Task{}
	if s.previousUsage != nil && s.at.Sub(s.usageAt) <= usageLife {
		for _, u := range load.Between(s.previousUsage, s.usage).Tasks {
			used[u.Task] = u
		}
	}
	var rows []row
	for _, t := range shown {
		state := cell{State: taskBadge(t), Text: s.tasks.Marks[t.Id], Note: api.TaskReason(t)}
		if state.Text == "" && s.isNew(t) {
			state.Text = "new version"
		}
		var cpu, memory cell
		if u := used[t.Id]; u != nil {
			cpu.Text, memory.Text = fmt.Sprintf("%.0f%%", u.CPU), sizeText(u.Memory)
		}
		rows = append(rows, row{t.Id, []cell{{Text: t.Id, Address: pathOf("task", t.Id)}, state, cpu, memory}})
	}
	return table{
		Title: "Tasks", More: more, Class: "span-8 node-tasks",
		Columns: []string{"Task", "State", "CPU now", "Memory"}, Empty: empty{Title: "No tasks run here"},
	}.element("tasks", rows)
}

func nodeVolumeTable(v *listedVolumes, showAll bool, address string) *tree.Element {
	shown, more := firstOf(v.response.GetVolumes(), shownOnNode, showAll, address)
	t := table{
		Title: "Volumes", More: more, Class: "span-4", Columns: []string{"Volume", "State", "Used by"},
		Empty: empty{Title: "No volumes are stored here"},
	}
	if v.err != nil {
		t.Empty = empty{Title: "The volumes can't be listed", Text: clients.Explain(v.err)}
	}
	var rows []row
	for _, volume := range shown {
		rows = append(rows, row{fmt.Sprint(volume.Id, ":", volume.Row.GetNumber()), []cell{
			{Text: volume.Id, Address: pathOf("volume", volume.Id)},
			{State: badgeOf(render.VolumeCondition(volume)), Note: volume.Problem},
			{Text: cmp.Or(someIDs(volume.Slots), "nothing")},
		}})
	}
	return t.element("volumes", rows)
}
