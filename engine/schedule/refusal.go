package schedule

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/state/phrase"
)

// whyUnplaced returns the reason for a request that has found no node.
func (p *placer) whyUnplaced(r Request, refused refusals) *api.Phrase {
	if r.Pin == "" {
		return refused.reason(p.size)
	}
	// Only the pinned node was considered. So there is one refusal, or none if that node no longer exists.
	for _, misfit := range refused {
		return pinnedRefusal(r, p.node(r.Pin), misfit.Why)
	}
	if r.PinWhy != nil {
		return phrase.PinnedGone(r.PinWhy)
	}
	return phrase.NodeGone
}

// pinnedRefusal returns the reason if the only allowed node doesn't fit.
func pinnedRefusal(r Request, n *candidate, why *api.Phrase) *api.Phrase {
	if r.PinWhy != nil {
		return phrase.PinnedNodeRefuses(n.Name, r.PinWhy, why)
	}
	return phrase.NodeRefuses(n.Name, why)
}

// refusals counts nodes by the reason why they don't fit. The key is the reason's text.
type refusals map[string]phrase.Misfit

func (r refusals) add(why *api.Phrase) {
	key := phrase.Text(why)
	r[key] = phrase.Misfit{Nodes: r[key].Nodes + 1, Why: why}
}

// reason returns why none of so many nodes fits, starting with the most frequent refusal.
func (r refusals) reason(nodes int) *api.Phrase {
	if nodes == 0 {
		return phrase.NoNodes
	}
	return phrase.NoNodeFits(slices.SortedFunc(maps.Values(r), func(a, b phrase.Misfit) int {
		return cmp.Or(b.Nodes-a.Nodes, strings.Compare(phrase.Text(a.Why), phrase.Text(b.Why)))
	}))
}
