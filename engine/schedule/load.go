package schedule

import (
	"container/heap"
	"iter"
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
	// TasksOf may leave out slots that have one live task and no request, as it only serves to find replaced tasks.
	TasksOf(service string) []*api.Task
	TasksOn(node string) []*api.Task
	LiveByNode(service string) map[string]int
	LiveOf(service, node string) int
	SurgeByNode(service string) map[string]int
	FailuresByNode(service, version string) (failures, hostFaults map[string]int)
	Version(service, hash string) *api.Version // nil: unknown, takes no room
	RoomKeeper(slot string) *api.Task          // the ended task that keeps room for the slot, or nil
}

// candidate is a node with its load.
type candidate struct {
	*api.Node
	index     int  // its position in the result of nodeSet.all, which sets it
	heapIndex int  // its position in nodeSet.byLoad
	alone     bool // it is the cluster's only node
	tasks     int  // the live tasks of all services

	// What tasks reserve. Before readReservations, this only covers the tasks that the placer has added.
	hasReadReservations bool
	cpus, memory        int64
	gpus                int
	ports               map[string][]occupant // by portKey
	kept                []keptRoom            // comes on top of the above, for most requests

	// The rest is about the request that is being decided (see prepare).
	serviceTasks int  // live tasks of its service
	serviceSlots int  // slots of its service whose newest task is here
	failed       bool // its version has recently failed here
	avoided      bool // the node is the last choice
	preferred    bool // the node is Request.PreferNode
	// domainSlots counts the service's slots in each of the node's domains, in the order of the spread keys: for
	// example in its zone, and then in its rack. All nodes of a domain share one counter, so equal pointers mean the
	// same domain.
	domainSlots []*int
	// surgeTasks counts the tasks of the service's surges in the same domains, and last on the node itself. It is
	// empty unless the request is for a surge.
	surgeTasks []*int
}

// occupant is a task that uses a port, on one address or (empty) on all.
type occupant struct{ task, ip string }

// placer is the load of the cluster during one call of Place, Explain or Rebalance, including the tasks that were
// placed so far. To stay fast in a large cluster, it reads nodes, counts and reservations on first use.
type placer struct {
	nodeSet
	services  map[string]*serviceCounts // by id
	failures  map[versionKey]failures
	paths     map[string][][]string // caches the results of domains, by the joined spread keys
	groupNode map[string]string     // the node of each Together, by its id
	apartNode map[string]string     // the node that was chosen for each Apart.Own
}

func newPlacer(cluster Cluster) *placer {
	return &placer{
		nodeSet: newNodeSet(cluster), services: map[string]*serviceCounts{},
		failures: map[versionKey]failures{}, groupNode: map[string]string{}, apartNode: map[string]string{},
	}
}

// prepare gives a node the counts that the filters and the score of a request need.
func (p *placer) prepare(c *candidate, r Request) {
	counts := p.countsOf(r.Service.Id)
	c.serviceTasks = counts.tasks[c.Id]
	c.serviceSlots = counts.slots[c.Id]
	c.domainSlots = c.domainSlots[:0]
	c.surgeTasks = c.surgeTasks[:0]
	if TakesRoom(r.Spec) {
		p.readReservations(c)
	}
}

// TakesRoom reports whether a task reserves anything on its node.
func TakesRoom(t *api.TaskSpec) bool {
	cpus, memory := spec.Reserved(t)
	reservesResources := cpus > 0 || memory > 0 || t.GetGpus() != ""
	return reservesResources || len(t.GetHostPorts()) > 0
}

// readReservations adds what the tasks on a node reserve, once.
func (p *placer) readReservations(c *candidate) {
	if c.hasReadReservations {
		return
	}
	c.hasReadReservations = true
	for _, t := range p.cluster.TasksOn(c.Id) {
		if state.Live(t) {
			c.reserve(t.Id, p.cluster.Version(t.ServiceId, t.Version).GetTask())
		} else if p.keepsRoom(t) {
			c.kept = append(c.kept, keptRoom{t, p.cluster.Version(t.ServiceId, t.Version).GetTask()})
		}
	}
}

// addTask counts a task and its slot on a node.
func (p *placer) addTask(c *candidate, service, task string, s *api.TaskSpec) {
	p.changeCounts(c, service, +1)
	c.reserve(task, s)
}

// removeTask is the opposite of addTask. For both, c must have been prepared for a request of the task's service.
func (p *placer) removeTask(c *candidate, t *api.Task, s *api.TaskSpec) {
	p.changeCounts(c, t.ServiceId, -1)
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
// the best. Otherwise they are its preferred node, and then the least busy ones until there are enough. No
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
		preferred := p.node(r.PreferNode)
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
