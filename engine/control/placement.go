package control

import (
	"orch/engine/api"
	"orch/engine/control/reconcile"
	"orch/engine/schedule"
	"orch/engine/state"
)

// busyCluster is a view whose TasksOf leaves out the quiet slots, which have one task that stays as it is. The
// scheduler only needs their counts by node, so placing one task doesn't read all tasks of its service.
type busyCluster struct {
	state.View
	tasks map[string][]*api.Task // by service
}

func (b busyCluster) TasksOf(service string) []*api.Task { return b.tasks[service] }

// requestQueue has the requests of a pass for the scheduler, and at the same index what each of them is for.
type requestQueue struct {
	requests []schedule.Request
	sources  []requestSource
}

type requestSource struct {
	planned
	move *reconcile.Move // nil if the request is for a task that needs a node in any case
}

func (q *requestQueue) add(r schedule.Request, source requestSource) {
	q.requests = append(q.requests, r)
	q.sources = append(q.sources, source)
}

// place chooses nodes for the tasks of all plans, and writes the decisions into the plans. followed only tells reclaim
// how many connections it cuts by ending a task's drain.
func (p *planner) place(followed state.Followed) {
	queue := p.collectRequests()
	if len(queue.requests) == 0 {
		return
	}
	cluster := busyCluster{p.view, map[string][]*api.Task{}}
	for _, pl := range p.plans {
		cluster.tasks[pl.svc.Id] = pl.plan.Tasks
	}
	decisions := schedule.Place(cluster, queue.requests)
	// Whether a task starts to wait for its former node depends on the node that it would get instead. So the first
	// placement is a trial. A second one is final, and isn't checked again.
	queue = p.deferToFormerNodes(queue, decisions)
	if len(queue.requests) < len(decisions) { // the tasks that wait take no room, which may change where the others go
		decisions = schedule.Place(cluster, queue.requests)
	}
	// Tasks that were scaled away give up their room if it is needed. reclaim changes the decisions in place.
	if p.view.HasLingering() {
		p.reclaim(cluster, queue.requests, decisions, followed)
	}
	for i, source := range queue.sources {
		if source.move != nil {
			p.decideMove(source.planned, *source.move, decisions[i])
		} else {
			p.decide(source.planned, queue.requests[i], decisions[i])
		}
	}
}

// collectRequests returns the requests of all plans. Tasks without a node come before moves, whose tasks still run.
func (p *planner) collectRequests() requestQueue {
	n := 0
	for _, pl := range p.plans {
		n += len(pl.plan.Place) + len(pl.plan.Moves)
	}
	queue := requestQueue{make([]schedule.Request, 0, n), make([]requestSource, 0, n)}
	for _, pl := range p.plans {
		for _, t := range pl.plan.Place {
			p.enqueueTask(&queue, pl, t)
		}
	}
	for _, pl := range p.plans {
		for i := range pl.plan.Moves {
			p.enqueueMove(&queue, pl, &pl.plan.Moves[i])
		}
	}
	return queue
}

// enqueueTask adds the request for a task without a node, unless the task has to wait whatever the scheduler says.
func (p *planner) enqueueTask(queue *requestQueue, pl planned, t *api.Task) {
	r := p.request(pl, t)
	if why := p.awaitsData(r); why != nil {
		p.decide(pl, r, schedule.Decision{Reason: why})
		p.rememberDataNode(pl, t) // only has an effect during an upgrade, until volumes have rows
		return
	}
	// This continues a wait that deferToFormerNodes has started in an earlier pass.
	if !p.awaitsFormerNode(r) {
		queue.add(r, requestSource{planned: pl})
	}
}

// enqueueMove is like enqueueTask for the successor of a task that should leave its node.
func (p *planner) enqueueMove(queue *requestQueue, pl planned, move *reconcile.Move) {
	r := p.request(pl, move.Task)
	why := p.awaitsData(r)
	// Without a free address, Apply would create the successor without a node. A stop-first move needs none yet: its
	// request only tests for room, and a later pass creates the successor.
	if why == nil && !move.StopFirst {
		why = p.whyNoAddress(move.Task)
	}
	if why != nil {
		p.decideMove(pl, *move, schedule.Decision{Reason: why})
		return
	}
	r.Before = nil // the scheduler must not fall back to stopping the task that leaves and reusing its room
	r.Moves = true // the slot still runs, so the request gets no precedence even if it is tied to a node
	// If the task leaves because its host can't start it, all hosts that have failed this version are ruled out.
	r.Elsewhere = move.Elsewhere
	// A wish is a move for a better balance, so the scheduler only finds a node if that improves the balance.
	if move.Wish {
		r.Leave = move.From.NodeId
	}
	queue.add(r, requestSource{pl, move})
}

// deferToFormerNodes lets tasks wait for their former nodes instead of taking the ones that were found, where that is
// due (see former_node.go). It returns the other requests, in the memory of queue.
func (p *planner) deferToFormerNodes(queue requestQueue, decisions []schedule.Decision) requestQueue {
	others := requestQueue{queue.requests[:0], queue.sources[:0]}
	for i, source := range queue.sources {
		r := queue.requests[i]
		if source.move == nil && p.shouldAwaitFormerNode(r, decisions[i].Node) {
			p.startFormerWait(source.planned, r)
		} else {
			others.add(r, source)
		}
	}
	return others
}
