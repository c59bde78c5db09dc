package history

import (
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
)

// Selection says what a report is about.
type Selection struct {
	Last        time.Duration // how far back it goes; see CheckRange
	MaxSteps    int
	Nodes       []*api.Node    // those that are asked
	Services    []*api.Service // sorted by id
	WithHosts   bool           // with what the nodes have used themselves
	WithLatency bool
}

// Merger makes a report from the answers of nodes. It must not be used concurrently.
type Merger struct {
	view      state.View
	selection Selection
	period    Range
	services  map[string]*serviceSums // by id
	hosts     map[string][]*api.HostPoint
	report    *api.GetHistoryResponse
}

// NewMerger starts a report whose range ends now.
func NewMerger(v state.View, s Selection, now time.Time) *Merger {
	subjects := len(s.Services)
	if s.WithHosts {
		subjects += len(s.Nodes)
	}
	r := rangeOf(now, s.Last, s.MaxSteps, subjects)
	m := &Merger{
		view: v, selection: s, period: r, services: map[string]*serviceSums{}, hosts: map[string][]*api.HostPoint{},
		report: &api.GetHistoryResponse{
			From: timestamppb.New(r.From), Step: durationpb.New(r.Step), Steps: uint32(r.Steps),
			Silent: map[string]string{}, Unrecorded: map[string]*durationpb.Duration{},
		},
	}
	for _, svc := range s.Services {
		m.services[svc.Id] = &serviceSums{service: svc}
	}
	return m
}

// Queries returns what each node has to be asked. Each query has few enough services for a node to accept it.
func (m *Merger) Queries() (all []*api.HistoryQuery) {
	newQuery := func() *api.HistoryQuery {
		return &api.HistoryQuery{
			From: m.report.From, Step: m.report.Step, Steps: m.report.Steps, Latency: m.selection.WithLatency,
			Stacks: map[string]*timestamppb.Timestamp{},
		}
	}
	// The engine doesn't know how many versions a service has had. This leaves room for a canary in every step, and for
	// ten releases a day.
	const versionsPerMonth = 300
	perQuery := api.MaxHistoryPoints / (2*m.period.Steps + versionsPerMonth)
	for services := range slices.Chunk(m.selection.Services, perQuery) {
		q := newQuery()
		for _, svc := range services {
			q.Stacks[svc.Stack] = m.view.Stack(svc.Stack).GetCreatedAt()
			q.Services = append(q.Services, svc.Id)
		}
		all = append(all, q)
	}
	if len(all) == 0 && m.selection.WithHosts {
		all = append(all, newQuery())
	}
	return all
}

// Add adds a node's answer to one of the queries. It ignores services that aren't selected.
func (m *Merger) Add(node *api.Node, answer *api.NodeHistory) {
	c := coverageOf(m.period, node, answer.Host)
	isInvolved := m.selection.WithHosts
	for _, version := range answer.Versions {
		if sums := m.services[version.Service]; sums != nil {
			if sums.limits == nil {
				sums.limits = memoryLimits(m.view, sums.service)
			}
			sums.add(version, c)
			isInvolved = true
		}
	}
	if isInvolved && c.unrecorded > 0 {
		m.report.Unrecorded[node.Name] = durationpb.New(c.unrecorded.Round(time.Second))
	}
	if m.selection.WithHosts {
		isOutside := func(p *api.HostPoint) bool { return p.Step >= m.report.Steps }
		m.hosts[node.Name] = slices.DeleteFunc(answer.Host, isOutside)
	}
}

// AddSilent notes why a node hasn't answered a query.
func (m *Merger) AddSilent(node *api.Node, reason string) { m.report.Silent[node.Name] = reason }

// Report returns the report. The Merger can't be used afterward.
func (m *Merger) Report() *api.GetHistoryResponse {
	out := m.report
	releasesByStack := map[string]map[string][]*api.HistoryMark{}
	for _, svc := range m.selection.Services {
		if releasesByStack[svc.Stack] == nil {
			releasesByStack[svc.Stack] = releaseMarks(m.view, svc.Stack)
		}
		out.Services = append(out.Services, m.services[svc.Id].history(m.period, releasesByStack[svc.Stack][svc.Name]))
		delete(m.services, svc.Id) // so that the sums and the report don't need their memory at the same time
	}
	for name, points := range m.hosts {
		out.Nodes = append(out.Nodes, &api.HostHistory{Node: name, Points: points})
	}
	slices.SortFunc(out.Nodes, func(a, b *api.HostHistory) int { return cmp.Compare(a.Node, b.Node) })
	if len(out.Services) > 0 {
		out.RemovedNodes = removedSince(m.view.Cluster(), m.period.From)
	}
	return out
}

// removedSince returns the names of the nodes that were removed after a time.
func removedSince(c *api.Cluster, since time.Time) (names []string) {
	for _, n := range c.GetRemoved() {
		if n.At.AsTime().After(since) {
			names = append(names, cmp.Or(n.Name, n.Id))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
