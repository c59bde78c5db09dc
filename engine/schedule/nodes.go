package schedule

import (
	"container/heap"

	"orch/engine/api"
)

// nodeSet reads the nodes of a cluster when they are needed, so a few tasks take no longer in a large one.
type nodeSet struct {
	cluster Cluster
	size    int                   // of the cluster
	byID    map[string]*candidate // those that were read
	byLoad  byLoad                // likewise, unless they are being considered
	sorted  []*candidate          // see all; nil: not yet
	ranked  int                   // how many were read in the order of their load
	bound   load                  // of the last of these, before any placement: unread nodes are busier
}

func newNodeSet(cluster Cluster) nodeSet {
	size, _ := cluster.Size()
	return nodeSet{cluster: cluster, size: size, byID: map[string]*candidate{}}
}

// node returns a node by its id, or nil.
func (s *nodeSet) node(id string) *candidate {
	if s.byID[id] == nil && id != "" {
		if n := s.cluster.Node(id); n != nil {
			s.add(n)
		}
	}
	return s.byID[id]
}

func (s *nodeSet) add(n *api.Node) *candidate {
	c := &candidate{Node: n, alone: s.size == 1, total: s.cluster.LiveOn(n.Id)}
	s.byID[n.Id] = c
	heap.Push(&s.byLoad, c)
	return c
}

// all returns all nodes, by id.
func (s *nodeSet) all() []*candidate {
	if s.sorted != nil {
		return s.sorted
	}
	for i, n := range s.cluster.Nodes() {
		c := s.byID[n.Id]
		if c == nil {
			c = s.add(n)
		}
		c.at, s.sorted = i, append(s.sorted, c)
	}
	return s.sorted
}

// readLeastBusy reads nodes until no unread one is less busy than the first of byLoad. It reports whether that
// exists.
func (s *nodeSet) readLeastBusy() bool {
	for len(s.byID) < s.size && (len(s.byLoad) == 0 || s.bound.less(s.byLoad[0].load())) {
		if s.ranked = 4*s.ranked + 1; s.ranked >= s.size {
			s.all()
			break
		}
		read := 0
		for id := range s.cluster.NodesByLoad() {
			s.node(id)
			if read++; read == s.ranked {
				s.bound = load{s.cluster.LiveOn(id), id}
				break
			}
		}
	}
	return len(s.byLoad) > 0
}

// load is what nodes are ordered by.
type load struct {
	tasks int
	node  string
}

func (c *candidate) load() load { return load{c.total, c.Id} }

func (a load) less(b load) bool { return a.tasks < b.tasks || a.tasks == b.tasks && a.node < b.node }

// byLoad is a heap of nodes by their number of tasks, and then by id.
type byLoad []*candidate

// Len, Less, Swap, Push and Pop implement heap.Interface.
func (q byLoad) Len() int           { return len(q) }
func (q byLoad) Less(i, j int) bool { return q[i].load().less(q[j].load()) }
func (q byLoad) Swap(i, j int) {
	q[i], q[j] = q[j], q[i]
	q[i].rank, q[j].rank = i, j
}
func (q *byLoad) Push(x any) {
	x.(*candidate).rank = len(*q)
	*q = append(*q, x.(*candidate))
}
func (q *byLoad) Pop() any {
	c := (*q)[len(*q)-1]
	*q = (*q)[:len(*q)-1]
	return c
}
