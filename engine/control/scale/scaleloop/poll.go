package scaleloop

import (
	"context"
	"sync"
	"time"

	"orch/engine/api"
	"orch/engine/control/scale"
	"orch/engine/state"
)

// pollTimeout is how long a node may take to report its load.
const pollTimeout = api.LoadInterval / 2

// poll is what the nodes have reported in one round.
type poll struct {
	at         time.Time
	services   []*api.Service        // as they were then; the nodes were asked about those with tasks
	answered   map[string]bool       // by node id
	silentNode string                // name of a node that didn't answer; while there is one, nothing scales down
	loads      map[string][]nodeLoad // by service id
	cpu        map[string]float64    // seconds, by task id
	hasTunnel  map[string]bool       // by service id
}

// poll asks all nodes for the load on the services that have tasks. It sends nothing if none has.
func (l *Loop) poll(ctx context.Context, v state.View, all []*api.Service, now time.Time) poll {
	p := poll{
		at: now, services: all, answered: map[string]bool{}, loads: map[string][]nodeLoad{}, cpu: map[string]float64{},
		hasTunnel: map[string]bool{},
	}
	query := &api.LoadQuery{}
	for _, svc := range all {
		if state.Replicas(svc) > 0 {
			query.Services = append(query.Services, svc.Id)
		}
	}
	if len(query.Services) == 0 {
		return p
	}
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	nodes := scale.ReportingNodes(v)
	answers := make([]*api.Answer, len(nodes))
	var asking sync.WaitGroup
	for i, n := range nodes {
		asking.Go(func() {
			var err error
			if answers[i], err = l.Ask(ctx, n.Id, &api.Ask{What: &api.Ask_Load{Load: query}}); err != nil {
				l.Logger.Debug("cannot measure the load", "node", n.Name, "error", err)
			}
		})
	}
	asking.Wait()
	for i, n := range nodes {
		p.add(n, answers[i])
	}
	return p
}

// add records the answer of a node; nil: it gave none.
func (p *poll) add(n *api.Node, a *api.Answer) {
	if a == nil {
		p.silentNode = n.Name
		return
	}
	p.answered[n.Id] = true
	for _, load := range a.Load.GetServices() {
		p.loads[load.Service] = append(p.loads[load.Service], nodeLoad{n.Id, load})
	}
	for _, id := range a.Load.GetEntered() {
		p.hasTunnel[id] = true
	}
	for _, t := range a.Load.GetTasks() {
		p.cpu[t.TaskId] = t.Seconds
	}
}

// counters returns the part of a poll that is about one service.
func (p *poll) counters(v state.View, svc *api.Service) counters {
	c := counters{at: p.at, answered: p.answered, loads: p.loads[svc.Id]}
	for t := range v.EachTaskOf(svc.Id) {
		if seconds, ok := p.cpu[t.Id]; ok && state.Ready(t) {
			warmAt := state.ReadySince(t, p.at).Add(svc.Spec.Autoscale.WarmUp.AsDuration())
			c.tasks = append(c.tasks, taskCPU{t.Id, seconds, warmAt})
		}
	}
	return c
}
