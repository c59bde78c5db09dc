package web

import (
	"slices"
	"strings"
	"time"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/term"
	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/verdict"
)

// clusterState is what pages show of a cluster at one time.
type clusterState struct {
	at       time.Time
	info     *api.InfoResponse
	stacks   []*api.StackStatus
	services map[string]*api.ServiceStatus // by id; nil: not indexed
	nodes    *api.ListNodesResponse
	tasks    *api.ListTasksResponse
	networks []*api.NetworkStatus // as old as usage
	events   []*api.Event         // the newest ones, oldest first
	// usage is the newest response of the nodes. Rates are computed from previousUsage, the one before it. If that is
	// too old, it is nil, and history stands in for it with what the nodes used during the last hour.
	usage, previousUsage, history *api.GetUsageResponse
	usageAt                       time.Time
	// problem says why the cluster didn't answer since `at`, or is "".
	problem string
}

// warning says why this may not be the current state, or returns "".
func (s *clusterState) warning() string {
	if s.problem != "" || s.info == nil || s.info.Leader != "" {
		return s.problem
	}
	const consequence = "this page shows the last known state, and changes are not possible."
	if s.info.CutOff {
		return "This engine is cut off from the leader: " + consequence
	}
	return strings.TrimSpace("The cluster has no leader: " + consequence + " " + asSentence(term.Line(s.info.Reason)))
}

// nodeHistoryRequest returns a request for the last hour of the nodes. The API can't leave out the histories of all
// tasks, which are large, so it selects the smallest service.
func (s *clusterState) nodeHistoryRequest() *api.GetUsageRequest {
	request := &api.GetUsageRequest{History: true}
	var smallest *api.ServiceStatus
	for _, st := range s.stacks {
		for _, svc := range st.Services {
			if smallest == nil || svc.Want < smallest.Want {
				smallest, request.Service = svc, spec.ServiceID(st.Stack, svc.Name)
			}
		}
	}
	return request
}

// stack returns the status of a stack, or nil.
func (s *clusterState) stack(name string) *api.StackStatus {
	return cli.First(s.stacks, func(st *api.StackStatus) bool { return st.Stack == name })
}

// service returns the status of a service, or nil.
func (s *clusterState) service(id string) *api.ServiceStatus {
	if s.services != nil {
		return s.services[id]
	}
	stack, name := spec.SplitServiceID(id)
	return cli.First(s.stack(stack).GetServices(), func(svc *api.ServiceStatus) bool { return svc.Name == name })
}

// verdictOf returns the verdict of a service. One that doesn't exist counts as stopped.
func (s *clusterState) verdictOf(id string) verdict.Verdict {
	stack, _ := spec.SplitServiceID(id)
	return verdict.OfService(s.stack(stack), s.service(id))
}

// indexServices makes service fast enough to be called for each task.
func (s *clusterState) indexServices() {
	s.services = map[string]*api.ServiceStatus{}
	for _, st := range s.stacks {
		for _, svc := range st.Services {
			s.services[spec.ServiceID(st.Stack, svc.Name)] = svc
		}
	}
}

// nodeNamed returns a node, or nil.
func (s *clusterState) nodeNamed(name string) *api.Node {
	return cli.First(s.nodes.Nodes, func(n *api.Node) bool { return n.Name == name })
}

// nodeWithID returns a node, or nil.
func (s *clusterState) nodeWithID(id string) *api.Node {
	return cli.First(s.nodes.GetNodes(), func(n *api.Node) bool { return n.Id == id })
}

// sortedNodes returns the nodes, sorted by name.
func (s *clusterState) sortedNodes() []*api.Node {
	return slices.SortedFunc(slices.Values(s.nodes.Nodes), func(a, b *api.Node) int {
		return cli.CompareIDs(a.Name, b.Name)
	})
}

// tasksByNode returns the tasks by the id of their node. Those that have none are under "".
func (s *clusterState) tasksByNode() map[string][]*api.Task {
	all := map[string][]*api.Task{}
	for _, t := range s.tasks.Tasks {
		all[t.NodeId] = append(all[t.NodeId], t)
	}
	return all
}

// tasksOf returns tasks, sorted by id.
func (s *clusterState) tasksOf(wanted func(*api.Task) bool) []*api.Task {
	all := filtered(s.tasks.Tasks, wanted)
	slices.SortFunc(all, func(a, b *api.Task) int { return cli.CompareIDs(a.Id, b.Id) })
	return all
}
