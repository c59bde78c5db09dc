package schedule

import (
	"container/heap"
	"iter"
	"maps"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// A placer keeps the counts for one call of Place, Explain or Rebalance. To stay fast in a large cluster, it reads each
// of them on first use: a node when it is considered (nodeSet), a service's tasks in countService, and what a node's
// tasks reserve in measure. addTask then adds each decision, so that later requests see it.
//
// A service has two counts on each node. While web.1 moves from node a to node b, both nodes have a task of it, which
// matters for max_per_node. But only b has the slot, and the score goes by slots.

// Cluster is the nodes and what runs on them. state.View implements it.
type Cluster interface {
	Nodes() []*api.Node       // by id
	Node(id string) *api.Node // nil: unknown
	Size() (nodes, tasks int)
	LiveOn(node string) int
	NodesByLoad() iter.Seq[string] // ids, by LiveOn and then by id
	// TasksOf may leave out slots that have one live task and no request, as it only serves to find replaced tasks.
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
	index     int  // its position in nodeSet.all
	heapIndex int  // its position in nodeSet.byLoad
	alone     bool // it is the cluster's only node
	tasks     int  // the live tasks of all services

	// What tasks reserve. Until the node is measured, this only covers the tasks that the placer has added.
	measured     bool
	cpus, memory int64
	gpus         int
	ports        map[string][]occupant // by portKey

	// The rest is about the request that is being decided.
	serviceTasks int  // live tasks of its service
	serviceSlots int  // slots of its service whose newest task is here
	failed       bool // its version has recently failed here
	avoided      bool // the node is the last choice
	keep         bool // the node is Request.Keep
	// domainSlots counts the service's slots in each of the node's domains, in the order of the spread keys: for
	// example in its zone, and then in its rack. All nodes of a domain share one counter, so equal pointers mean the
	// same domain.
	domainSlots []*int
}

// occupant is a task that uses a port, on one address or (empty) on all.
type occupant struct{ task, ip string }

// placer is the load of the cluster, including the tasks that were placed so far. It reads what it needs on demand.
type placer struct {
	nodeSet
	newest map[string]*api.Task // the live task with the highest attempt, by slot id
	// Both are by service id and node id. tasksByNode counts live tasks, slotsByNode only the newest of each slot: the
	// tasks that it replaces will stop soon and must not influence placement.
	tasksByNode map[string]map[string]int
	slotsByNode map[string]map[string]int
	failures    map[versionKey]failures
	paths       map[string][][]string // caches the results of domains, by the joined spread keys
	groupNode   map[string]string     // the node of each Together, by its id
}

func newPlacer(cluster Cluster) *placer {
	return &placer{
		nodeSet: newNodeSet(cluster), newest: map[string]*api.Task{},
		tasksByNode: map[string]map[string]int{}, slotsByNode: map[string]map[string]int{},
		failures: map[versionKey]failures{}, groupNode: map[string]string{},
	}
}

// countService counts the tasks of a service by node, once. pins, unless empty, are the only nodes that matter. Later
// calls change nothing, so pins must cover all of the service's requests (see countServices).
func (p *placer) countService(id string, pins ...string) {
	if p.tasksByNode[id] != nil {
		return
	}
	if len(pins) == 0 {
		p.tasksByNode[id] = p.cluster.LiveByNode(id)
	} else {
		p.tasksByNode[id] = map[string]int{}
		for _, node := range pins {
			p.tasksByNode[id][node] = p.cluster.LiveOf(id, node)
		}
	}
	// The count of slots is that of tasks, less those that have a newer one in their slot.
	p.slotsByNode[id] = maps.Clone(p.tasksByNode[id])
	tasks := p.cluster.TasksOf(id)
	for _, t := range tasks {
		if n := p.newest[t.SlotId]; state.Live(t) && (n == nil || t.Attempt > n.Attempt) {
			p.newest[t.SlotId] = t
		}
	}
	// With pins, this leaves wrong counts for the other nodes, which no request reads.
	for _, t := range tasks {
		if state.Live(t) && t.NodeId != "" && p.newest[t.SlotId] != t {
			p.slotsByNode[id][t.NodeId]--
		}
	}
}

func increment(m map[string]map[string]int, key, node string) {
	if m[key] == nil {
		m[key] = map[string]int{}
	}
	m[key][node]++
}

// prepare gives a node the counts that the filters and the score of a request need.
func (p *placer) prepare(c *candidate, r Request) {
	p.countService(r.Service.Id)
	c.serviceTasks = p.tasksByNode[r.Service.Id][c.Id]
	c.serviceSlots = p.slotsByNode[r.Service.Id][c.Id]
	if TakesRoom(r.Spec) {
		p.measure(c)
	}
}

// TakesRoom reports whether a task reserves anything on its node.
func TakesRoom(t *api.TaskSpec) bool {
	cpus, memory := spec.Reserved(t)
	reservesResources := cpus > 0 || memory > 0 || t.GetGpus() != ""
	return reservesResources || len(t.GetHostPorts()) > 0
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

// addTask counts a task and its slot on a node. It subtracts nothing from the slot's former node, which is left to
// vacate or removeTask. The caller also has to update the candidate's counts for the current request.
//
// countService must have run for the service, as it has after prepare. It would otherwise mistake these counts for its
// own, and never read the cluster's.
func (p *placer) addTask(c *candidate, service, task string, s *api.TaskSpec) {
	c.tasks++
	heap.Fix(&p.byLoad, c.heapIndex)
	increment(p.tasksByNode, service, c.Id)
	increment(p.slotsByNode, service, c.Id)
	c.reserve(task, s)
}

// removeTask takes a task and its slot off a node, for Rebalance, which only moves the single task of a slot. If the
// task reserves anything, the node must have been measured.
func (p *placer) removeTask(c *candidate, t *api.Task, s *api.TaskSpec) {
	c.tasks--
	heap.Fix(&p.byLoad, c.heapIndex)
	p.tasksByNode[t.ServiceId][c.Id]--
	p.slotsByNode[t.ServiceId][c.Id]--
	cpus, memory := spec.Reserved(s)
	c.cpus -= cpus
	c.memory -= memory
	gpus, _ := spec.GPUs(s)
	c.gpus -= gpus
	for _, port := range s.GetHostPorts() {
		isOfTask := func(o occupant) bool { return o.task == t.Id }
		c.ports[portKey(port)] = slices.DeleteFunc(c.ports[portKey(port)], isOfTask)
	}
}

func (c *candidate) reserve(task string, s *api.TaskSpec) {
	cpus, memory := spec.Reserved(s)
	gpus, _ := spec.GPUs(s)
	c.cpus += cpus
	c.memory += memory
	c.gpus += gpus
	for _, port := range s.GetHostPorts() {
		if c.ports == nil {
			c.ports = map[string][]occupant{}
		}
		c.ports[portKey(port)] = append(c.ports[portKey(port)], occupant{task, port.HostIp})
	}
}

// candidates returns the nodes to consider for a request. A pinned one has only its node. With spread, any node may be
// the best. Otherwise they are the node that it would keep, and then the least busy ones until there are enough. No
// task may be added during the iteration.
func (p *placer) candidates(r Request, enough func() bool) iter.Seq[*candidate] {
	if r.Pin == "" && len(r.Service.Spec.GetPlacement().GetSpread()) > 0 {
		return slices.Values(p.all())
	}
	return func(yield func(*candidate) bool) {
		if r.Pin != "" {
			if pinned := p.node(r.Pin); pinned != nil {
				yield(pinned)
			}
			return
		}
		preferred := p.node(r.Keep)
		if preferred != nil && !yield(preferred) {
			return
		}
		// A heap can only be walked in order by popping it, so the nodes are put back afterwards.
		var popped []*candidate
		for !enough() && p.readLeastBusy() {
			c := heap.Pop(&p.byLoad).(*candidate)
			popped = append(popped, c)
			if c != preferred && !yield(c) {
				break
			}
		}
		for _, c := range popped {
			heap.Push(&p.byLoad, c)
		}
	}
}
