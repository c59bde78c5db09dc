package schedule

import (
	"container/heap"

	"orch/engine/api"
)

// The cluster lists its nodes by load, but that order goes stale as the placer adds tasks. So the nodes that were read
// are in a heap with their present load, and unreadAbove says how busy the unread ones are at least. For example, nodes
// a, b and c have 0, 2 and 5 tasks. At first only a is read, and unreadAbove is its load. Once a has got a task, it is
// busier than unreadAbove, so an unread node might be better, and more nodes are read.

// nodeSet reads the nodes of a cluster when they are needed, so a few tasks take no longer in a large one.
type nodeSet struct {
	cluster     Cluster
	size        int                   // the number of nodes in the cluster
	byID        map[string]*candidate // the nodes that were read
	byLoad      byLoad                // the same nodes, except while placer.candidates has popped them
	sorted      []*candidate          // the result of all; nil until it is called
	ranked      int                   // how many nodes were read from Cluster.NodesByLoad
	unreadAbove load                  // the load of the last of those before any placement; all unread nodes are busier
}

func newNodeSet(cluster Cluster) nodeSet {
	size, _ := cluster.Size()
	return nodeSet{cluster: cluster, size: size, byID: map[string]*candidate{}}
}

// node returns a node by its id, or nil. It reads the node if it hasn't yet.
func (s *nodeSet) node(id string) *candidate {
	if s.byID[id] == nil && id != "" {
		if n := s.cluster.Node(id); n != nil {
			s.add(n)
		}
	}
	return s.byID[id]
}

func (s *nodeSet) add(n *api.Node) *candidate {
	c := &candidate{Node: n, alone: s.size == 1, tasks: s.cluster.LiveOn(n.Id)}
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
		c.index = i
		s.sorted = append(s.sorted, c)
	}
	return s.sorted
}

// readLeastBusy reads nodes until the first of byLoad is less busy than all unread ones. It returns false if no node is
// left.
func (s *nodeSet) readLeastBusy() bool {
	for s.mayHaveLessBusyUnread() {
		// Each read starts again at the least busy node, so their sizes grow geometrically: 1, 5, 21, and so on.
		s.ranked = 4*s.ranked + 1
		if s.ranked >= s.size {
			s.all()
			break
		}
		s.readRanked()
	}
	return len(s.byLoad) > 0
}

// mayHaveLessBusyUnread reports whether a node that wasn't read could come before the first of byLoad.
func (s *nodeSet) mayHaveLessBusyUnread() bool {
	if len(s.byID) >= s.size {
		return false
	}
	return len(s.byLoad) == 0 || s.unreadAbove.less(s.byLoad[0].load())
}

// readRanked reads the s.ranked least busy nodes, and sets s.unreadAbove.
func (s *nodeSet) readRanked() {
	read := 0
	for id := range s.cluster.NodesByLoad() {
		s.node(id)
		read++
		if read == s.ranked {
			s.unreadAbove = load{s.cluster.LiveOn(id), id} // without the tasks that the placer has added
			break
		}
	}
}

// load is what nodes are ordered by.
type load struct {
	tasks int
	node  string
}

func (c *candidate) load() load { return load{c.tasks, c.Id} }

func (a load) less(b load) bool {
	if a.tasks != b.tasks {
		return a.tasks < b.tasks
	}
	return a.node < b.node
}

// byLoad is a heap of nodes by their number of tasks, and then by id.
type byLoad []*candidate

// Len, Less, Swap, Push and Pop implement heap.Interface.
func (q byLoad) Len() int           { return len(q) }
func (q byLoad) Less(i, j int) bool { return q[i].load().less(q[j].load()) }
func (q byLoad) Swap(i, j int) {
	q[i], q[j] = q[j], q[i]
	q[i].heapIndex, q[j].heapIndex = i, j
}
func (q *byLoad) Push(x any) {
	x.(*candidate).heapIndex = len(*q)
	*q = append(*q, x.(*candidate))
}
func (q *byLoad) Pop() any {
	c := (*q)[len(*q)-1]
	*q = (*q)[:len(*q)-1]
	return c
}
