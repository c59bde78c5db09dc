package control

import (
	"slices"

	"orch/engine/api"
	"orch/engine/schedule"
	"orch/engine/state"
)

// reclaim ends the drain of lingering tasks whose room lets more of the requests be placed, and of no others.
func (p *planner) reclaim(cluster busy, requests []schedule.Request, followed state.Followed) {
	place := func(ends func(*api.Task) bool) []schedule.Decision {
		return schedule.Place(vacated{cluster, ends}, requests)
	}
	best := place(func(*api.Task) bool { return true })
	var candidates []*api.Task
	ends := map[string]bool{}
	for _, d := range best {
		for _, t := range p.view.TasksOn(d.Node) {
			if state.IsLingering(t) && !ends[t.Id] {
				candidates, ends[t.Id] = append(candidates, t), true
			}
		}
	}
	for _, t := range candidates {
		ends[t.Id] = false
		if countPlaced(place(func(t *api.Task) bool { return ends[t.Id] })) < countPlaced(best) {
			ends[t.Id] = true
			p.merge(&api.Changes{Change: []*api.TaskChange{{Id: t.Id, Drained: true, Cut: followed.InFlight[t.Id]}}})
		}
	}
}

func countPlaced(decisions []schedule.Decision) (n int) {
	for _, d := range decisions {
		if d.Node != "" {
			n++
		}
	}
	return n
}

// vacated is a cluster without the tasks that have drained, and without some of the lingering ones.
type vacated struct {
	busy
	ends func(lingering *api.Task) bool
}

func (v vacated) isGone(t *api.Task) bool {
	return state.Live(t) && t.Drained || state.IsLingering(t) && v.ends(t)
}

func (v vacated) TasksOn(node string) []*api.Task {
	return slices.DeleteFunc(v.busy.TasksOn(node), v.isGone)
}

func (v vacated) LiveOf(service, node string) int { return v.LiveByNode(service)[node] }

func (v vacated) LiveByNode(service string) map[string]int {
	live := v.busy.LiveByNode(service)
	for _, t := range v.TasksOf(service) {
		if v.isGone(t) {
			live[t.NodeId]--
		}
	}
	return live
}
