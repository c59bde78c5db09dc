package reconcile

import (
	"cmp"
	"slices"
	"strconv"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// wantedNumbers returns the numbers of the slots that a replicated service is to have, in order. It leaves out the
// quiet slots, which need no change; the others are called busy (see load.go). New slots get the lowest free numbers.
func (s *service) wantedNumbers() []int {
	have, ofSurge := s.usedNumbers()
	// Neither have nor want includes the quiet slots, which the plan hasn't loaded. There only are such slots if the
	// count stays, or if new slots simply follow growsFrom. To scale down or fill gaps, the plan has loaded all slots.
	want := int(state.Replicas(s.svc)) - s.quiet.count
	if s.quiet.growsFrom > 0 { // the service needs more slots, and has exactly those from 1 to growsFrom
		return s.appendNumbers(have, s.quiet.growsFrom, want)
	}
	if len(have) > want {
		return s.scaleDown(have, want)
	}
	isGapless := len(have) == 0 || have[len(have)-1] == len(have)
	if isGapless && len(ofSurge) == 0 {
		return s.appendNumbers(have, len(have), want)
	}
	return fillGaps(have, ofSurge, want)
}

// usedNumbers returns the numbers of the busy regular slots in order, and the numbers that surges use.
func (s *service) usedNumbers() (regular, ofSurge []int) {
	for _, slot := range s.slot {
		n, err := strconv.Atoi(slot.Key)
		if err != nil {
			continue // a twin, or a slot from when the service was global
		}
		if state.SlotRoleOf(slot).InSurge() {
			ofSurge = append(ofSurge, n)
		} else if isNumbered(slot) {
			regular = append(regular, n)
		}
	}
	slices.Sort(regular)
	return regular, ofSurge
}

// appendNumbers adds the numbers after highest until there are want. It stops at one more than a plan may create, which
// makes ensureSlots ask for another plan.
func (s *service) appendNumbers(have []int, highest, want int) []int {
	for i := range min(want-len(have), s.maxNewSlots()+1) {
		have = append(have, highest+i+1)
	}
	return have
}

// fillGaps adds the lowest free numbers until there are want. ensureSlots limits how many of them one plan creates.
func fillGaps(have, ofSurge []int, want int) []int {
	taken := map[int]bool{}
	for _, n := range slices.Concat(have, ofSurge) {
		taken[n] = true
	}
	for n := 1; len(have) < want; n++ {
		if !taken[n] {
			have = append(have, n)
		}
	}
	slices.Sort(have)
	return have
}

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
