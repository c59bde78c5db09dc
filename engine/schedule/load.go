package schedule

import (
	"cmp"
	"container/heap"
	"iter"
	"maps"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// Cluster is the nodes and what runs on them. state.View implements it.
type Cluster interface {
	Nodes() []*api.Node       // by id
	Node(id string) *api.Node // nil: unknown
	Size() (nodes, tasks int)
	LiveOn(node string) int
	NodesByLoad() iter.Seq[string] // ids, by LiveOn and then by id
	// TasksOf may leave out slots that have one live task and no request.
	TasksOf(service string) []*api.Task
	TasksOn(node string) []*api.Task
	LiveByNode(service string) map[string]int
	LiveOf(service, node string) int
	FailuresByNode(service, version string) (failures, hostFaults map[string]int)
	Version(service, hash string) *api.Version // nil: unknown, takes no room
}

// candidate is a node with its load.
type candidate struct {
	*api.Node
	at    int  // in the result of the placer's all
	rank  int  // in its byLoad
	alone bool // the cluster's only node
	total int  // tasks
	// What tasks reserve; until the node is measured, only those that the placer has added.
	measured     bool
	cpus, memory int64
	gpus         int
	ports        map[string][]occupant
	// For the current group of requests:
	mine    int    // tasks of the service
	slots   int    // slots of the service whose newest task is here
	failed  bool   // the version has recently failed here
	avoided bool   // the node is the last choice
	keep    bool   // the request would keep the node
	near    int    // slots of the service under the same spread values
	around  []*int // the counts that near is computed from
}

// occupant is a task that uses a port, on one address or (empty) on all.
type occupant struct{ task, ip string }

type placer struct {
	nodeSet
	newest map[string]*api.Task // by slot
	// perService counts live tasks of a service on each node, perSlot only the
	// newest of each slot: the tasks that it replaces will stop soon and must not
	// influence placement.
	perService map[string]map[string]int
	perSlot    map[string]map[string]int
	failures   map[[2]string]failures // by service and version
	paths      map[string][][]string  // see domains; by spread keys, then as nodes
	joined     map[string]string      // the node of each Together, by its id
}

func newPlacer(cluster Cluster) *placer {
	return &placer{
		nodeSet: newNodeSet(cluster), newest: map[string]*api.Task{},
		perService: map[string]map[string]int{}, perSlot: map[string]map[string]int{},
		failures: map[[2]string]failures{}, joined: map[string]string{},
	}
}

// countService counts the tasks of a service by node, once. pins, unless empty, are the only nodes that matter.
func (p *placer) countService(id string, pins ...string) {
	if p.perService[id] != nil {
		return
	}
	if p.perService[id] = map[string]int{}; len(pins) == 0 {
		p.perService[id] = p.cluster.LiveByNode(id)
	}
	for _, node := range pins {
		p.perService[id][node] = p.cluster.LiveOf(id, node)
	}
	p.perSlot[id] = maps.Clone(p.perService[id])
	tasks := p.cluster.TasksOf(id)
	for _, t := range tasks {
		if n := p.newest[t.SlotId]; state.Live(t) && (n == nil || t.Attempt > n.Attempt) {
			p.newest[t.SlotId] = t
		}
	}
	for _, t := range tasks {
		if state.Live(t) && t.NodeId != "" && p.newest[t.SlotId] != t {
			p.perSlot[id][t.NodeId]--
		}
	}
}

func count(m map[string]map[string]int, key, node string) {
	if m[key] == nil {
		m[key] = map[string]int{}
	}
	m[key][node]++
}

// prepare gives a node the counts that the filters and the score of a request need.
func (p *placer) prepare(c *candidate, r Request) {
	p.countService(r.Service.Id)
	c.mine, c.slots = p.perService[r.Service.Id][c.Id], p.perSlot[r.Service.Id][c.Id]
	if TakesRoom(r.Spec) {
		p.measure(c)
	}
}

// TakesRoom reports whether a task reserves anything on its node.
func TakesRoom(t *api.TaskSpec) bool {
	cpus, memory := spec.Reserved(t)
	return cpus > 0 || memory > 0 || t.GetGpus() != "" || len(t.GetHostPorts()) > 0
}

// measure adds what the tasks on a node reserve, once.
func (p *placer) measure(c *candidate) {
	if c.measured {
		return
	}
	c.measured = true
	for _, t := range p.cluster.TasksOn(c.Id) {
		if state.Live(t) {
			c.reserve(t.Id, p.cluster.Version(t.ServiceId, t.Version).GetTask())
		}
	}
}

// take adds a task to a node.
func (p *placer) take(c *candidate, service, task string, s *api.TaskSpec) {
	c.total++
	heap.Fix(&p.byLoad, c.rank)
	count(p.perService, service, c.Id)
	count(p.perSlot, service, c.Id)
	c.reserve(task, s)
}

func (c *candidate) reserve(task string, s *api.TaskSpec) {
	cpus, memory := spec.Reserved(s)
	gpus, _ := spec.GPUs(s)
	c.cpus, c.memory, c.gpus = c.cpus+cpus, c.memory+memory, c.gpus+gpus
	for _, port := range s.GetHostPorts() {
		if c.ports == nil {
			c.ports = map[string][]occupant{}
		}
		c.ports[portKey(port)] = append(c.ports[portKey(port)], occupant{task, port.HostIp})
	}
}

// candidates returns the nodes to consider for a request: the one that it would keep, and then the least busy ones
// until there are enough. With spread, any node may be the best. No task may be added meanwhile.
func (p *placer) candidates(r Request, enough func() bool) iter.Seq[*candidate] {
	if r.Pin == "" && len(r.Service.Spec.GetPlacement().GetSpread()) > 0 {
		return slices.Values(p.all())
	}
	return func(yield func(*candidate) bool) {
		first := p.node(cmp.Or(r.Pin, r.Keep))
		if first != nil && !yield(first) || r.Pin != "" {
			return
		}
		var seen []*candidate
		for more := true; more && !enough() && p.readLeastBusy(); {
			c := heap.Pop(&p.byLoad).(*candidate)
			seen, more = append(seen, c), c == first || yield(c)
		}
		for _, c := range seen {
			heap.Push(&p.byLoad, c)
		}
	}
}
