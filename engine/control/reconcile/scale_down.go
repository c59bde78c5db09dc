package reconcile

import (
	"cmp"
	"slices"
	"strconv"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// scaleDown returns the want numbers that stay. Expendable slots go first, and then those where the service has the
// most tasks. Among equals, the highest number goes.
func (s *service) scaleDown(have []int, want int) []int {
	if want == 0 || s.hasData() {
		return have[:want] // data belongs to slots by their numbers, so the lowest ones stay
	}
	surplus := len(have) - want
	nodes, expendable := s.groupByNode(have)
	slices.Reverse(expendable)
	removed := expendable[:min(surplus, len(expendable))]
	remaining := surplus - len(removed)
	if len(s.svc.Spec.GetPlacement().GetSpread()) == 0 {
		removed = append(removed, removalsByNode(nodes, remaining)...)
	} else {
		removed = append(removed, removalsBySpread(nodes, remaining)...)
	}
	isRemoved := map[int]bool{}
	for _, n := range removed {
		isRemoved[n] = true
	}
	return slices.DeleteFunc(have, func(n int) bool { return isRemoved[n] })
}

// nodeSlots has the service's slots that serve on one node.
type nodeSlots struct {
	numbers []int // in ascending order
	// domains has the node's domain for each key of `spread`, such as its zone and then its rack. The last one is the
	// node itself.
	domains []*domain
}

// domain counts the service's slots in a zone, a rack or the like. All nodes in it share one value.
type domain struct{ slots int }

func (n *nodeSlots) highest() int { return n.numbers[len(n.numbers)-1] }

func (n *nodeSlots) add(number int) {
	n.numbers = append(n.numbers, number)
	for _, d := range n.domains {
		d.slots++
	}
}

func (n *nodeSlots) removeHighest() {
	n.numbers = n.numbers[:len(n.numbers)-1]
	for _, d := range n.domains {
		d.slots--
	}
}

// groupByNode groups slots by the node on which they serve. The expendable ones are returned apart: they don't serve,
// have to leave their node, or have no anchor of their own number.
func (s *service) groupByNode(numbers []int) (nodes []*nodeSlots, expendable []int) {
	byID := map[string]*nodeSlots{}
	domains := map[string]*domain{}
	for _, number := range numbers {
		key := strconv.Itoa(number)
		node := s.servingNode(key)
		if node == nil || s.isUnpaired(key) {
			expendable = append(expendable, number)
			continue
		}
		if byID[node.Id] == nil {
			byID[node.Id] = &nodeSlots{domains: s.domainsOf(node, domains)}
			nodes = append(nodes, byID[node.Id])
		}
		byID[node.Id].add(number)
	}
	return nodes, expendable
}

// servingNode returns the node of a slot's newest task that serves and may stay there, or nil.
func (s *service) servingNode(key string) (node *api.Node) {
	for _, t := range s.tasks[state.SlotID(s.svc.Id, key)] {
		if s.isServing(t) && s.whyMisplaced(t) == nil {
			node = s.node(t.NodeId)
		}
	}
	return node
}

// domainsOf returns the domains of a node, widest first. It adds new ones to byPath, under keys like `"eu""rack2"`.
func (s *service) domainsOf(node *api.Node, byPath map[string]*domain) (domains []*domain) {
	path := ""
	for _, key := range slices.Concat(s.svc.Spec.GetPlacement().GetSpread(), []string{"node.id"}) {
		path += strconv.Quote(spec.NodeValue(node, key)) // a value may contain any separator
		if byPath[path] == nil {
			byPath[path] = &domain{}
		}
		domains = append(domains, byPath[path])
	}
	return domains
}

// removalsBySpread returns the numbers of count slots, taking each from the node that is then the most crowded.
func removalsBySpread(nodes []*nodeSlots, count int) (removed []int) {
	for range count {
		fullest := slices.MaxFunc(nodes, compareCrowding)
		removed = append(removed, fullest.highest())
		fullest.removeHighest()
		if len(fullest.numbers) == 0 {
			nodes = slices.DeleteFunc(nodes, func(n *nodeSlots) bool { return n == fullest })
		}
	}
	return removed
}

// compareCrowding orders nodes by the slots in their domains, widest first, and then by their highest numbers.
func compareCrowding(a, b *nodeSlots) int {
	for i := range a.domains {
		if order := cmp.Compare(a.domains[i].slots, b.domains[i].slots); order != 0 {
			return order
		}
	}
	return cmp.Compare(a.highest(), b.highest())
}

// removalsByNode is like removalsBySpread for a service without `spread`. It is faster, as it needn't look for the
// fullest node each time: every node's third slot goes before any node's second one.
func removalsByNode(nodes []*nodeSlots, count int) []int {
	var layers [][]int // the first slot of each node, the second, and so on
	for _, node := range nodes {
		for i, number := range node.numbers {
			if i == len(layers) {
				layers = append(layers, nil)
			}
			layers[i] = append(layers[i], number)
		}
	}
	for _, layer := range layers {
		slices.Sort(layer)
	}
	all := slices.Concat(layers...)
	slices.Reverse(all)
	return all[:count]
}
