package control

import (
	"strings"

	"orch/engine/api"
	"orch/engine/schedule"
	"orch/engine/spec"
)

// apartFor returns which data a request's task should stay away from: a history from its volume, and the reverse.
func (p *planner) apartFor(r schedule.Request) schedule.Apart {
	if p.apart.stack != r.Stack {
		p.apart = keptApart{r.Stack, spec.KeptApart(r.Stack)}
	}
	if len(p.apart.others) == 0 {
		return schedule.Apart{}
	}
	key := strings.TrimPrefix(r.Task.SlotId, r.Service.Id+".")
	for _, d := range p.view.DataOf(r.Service.Id, r.Task.Version) {
		name := d.NameInSlot(key)
		if other := p.apart.others[name]; other != "" {
			from := api.VolumeID(r.Service.Stack, other)
			own := api.VolumeID(r.Service.Stack, name)
			return schedule.Apart{Own: own, From: from, Node: p.view.DestinationOf(from)}
		}
	}
	return schedule.Apart{}
}

// keptApart caches spec.KeptApart, since consecutive requests mostly have the same stack.
type keptApart struct {
	stack  *api.StackSpec
	others map[string]string
}
