package schedule

import (
	"cmp"
	"strings"

	"orch/engine/api"
	"orch/engine/state/phrase"
)

// leave decides for tasks that may move from a node to a better one: the best that fits, if the old
// node stays busier than the new one by at least this task. So no move causes another one in the
// opposite direction.
func (p *placer) leave(requests []Request, out []Decision) {
	first := requests[0]
	from := p.node(first.Leave)
	fit := p.fitting(first, from)
	room := roomFilters(first)
	for i, r := range requests {
		to := (*candidate)(nil)
		if from != nil && r.Pin == "" {
			to = better(from, fit, room)
		}
		if to == nil {
			out[i].Reason = phrase.NoBetterNode
			continue
		}
		out[i].Node = to.Id
		p.take(to, r.Service.Id, r.Task.Id, r.Spec)
		p.counted(to, 1)
	}
}

// fitting returns the nodes that fit a request if they have room, prepared to be compared with one
// another and with also.
func (p *placer) fitting(r Request, also *candidate) []*candidate {
	filters := fixedFilters(r)
	var fit []*candidate
	for _, c := range p.all() {
		p.prepare(c, r)
		c.around = nil
		if c == also || explain(filters, c) == nil {
			c.failed = p.hasFailed(r, c.Id)
			fit = append(fit, c)
		}
	}
	if spread := r.Service.Spec.GetPlacement().GetSpread(); len(spread) > 0 {
		p.neighbourhoods(fit, r.Service.Id, spread)
	}
	return fit
}

// counted adds n tasks of the current service to the counts of c.
func (p *placer) counted(c *candidate, n int) {
	c.mine += n
	c.slots += n
	for _, around := range c.around {
		*around += n
	}
}

// better returns the node of fit on which a task of from would be better, or nil.
func better(from *candidate, fit []*candidate, room []filter) *candidate {
	best := from
	for _, c := range fit {
		if c == from || without(from, c, from) >= 0 {
			continue
		}
		order := without(from, c, best)
		switch {
		case best == from:
		case c.failed != best.failed && serviceOrder(from, c, best) == 0:
			order = oneIf(c.failed) - oneIf(best.failed)
		case order == 0:
			order = strings.Compare(c.Id, best.Id)
		}
		if order < 0 && explain(room, c) == nil {
			best = c
		}
	}
	if best == from {
		return nil
	}
	return best
}

// without compares the load of a and b without one task of from (nil: of none), in the order of
// Place, except for failures and ids.
func without(from, a, b *candidate) int {
	return cmp.Or(serviceOrder(from, a, b), cmp.Compare(a.total-oneIf(a == from), b.total-oneIf(b == from)))
}

// serviceOrder is like without, but counts only the tasks of the service.
func serviceOrder(from, a, b *candidate) int {
	for i := range a.around {
		x, y := *a.around[i], *b.around[i]
		if from != nil && a.around[i] == from.around[i] {
			x--
		}
		if from != nil && b.around[i] == from.around[i] {
			y--
		}
		if x != y {
			return cmp.Compare(x, y)
		}
	}
	return cmp.Compare(a.mine-oneIf(a == from), b.mine-oneIf(b == from))
}

func oneIf(is bool) int {
	if is {
		return 1
	}
	return 0
}

// gain returns why a task is better on to than on from.
func gain(service string, spread []string, from, to *candidate) *api.Phrase {
	for i := range from.around {
		if from.around[i] != to.around[i] && *from.around[i]-1 > *to.around[i] {
			return phrase.InDomain(spread[i], phrase.FewerOfService(to.Name, *to.around[i], service, *from.around[i]))
		}
	}
	if from.mine-1 > to.mine {
		return phrase.FewerOfService(to.Name, to.mine, service, from.mine)
	}
	return phrase.FewerTasks(to.Name, to.total, from.total)
}
