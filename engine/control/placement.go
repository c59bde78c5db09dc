package control

import (
	"orch/engine/api"
	"orch/engine/control/reconcile"
	"orch/engine/schedule"
	"orch/engine/state"
	"orch/engine/volume/place"
)

// loadedCluster is a view whose TasksOf only has the slots that the plans have loaded. For the others, the
// scheduler only needs counts by node, so placing one task doesn't read all tasks of its service.
type loadedCluster struct {
	state.View
	tasks map[string][]*api.Task // by service
}

func (b loadedCluster) TasksOf(service string) []*api.Task { return b.tasks[service] }

// requestQueue has the requests of a pass for the scheduler, and at the same index what each of them is for.
type requestQueue struct {
	requests   []schedule.Request
	placements []placement
}

// placement is a task for which a pass needs a node.
type placement struct {
	servicePlan
	task     *api.Task
	isStored bool            // otherwise this pass creates the task
	home     *place.Home     // where its data is; nil if it has none
	move     *reconcile.Move // set for the successor in a move, which is only created if it gets a node
}

func (q *requestQueue) add(r schedule.Request, pending placement) {
	q.requests = append(q.requests, r)
	q.placements = append(q.placements, pending)
}

// place chooses nodes for the tasks of all plans, and writes the decisions into the plans. followed only tells reclaim
// how many connections it cuts by ending a task's drain.
func (p *planner) place(followed state.NodeProgress) {
	queue := p.collectRequests()
	if len(queue.requests) == 0 {
		return
	}
	cluster := loadedCluster{p.view, map[string][]*api.Task{}}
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
	if p.view.HasLingering() {
		decisions = p.reclaim(cluster, queue.requests, decisions, followed)
	}
	for i, pending := range queue.placements {
		if pending.move != nil {
			p.decideMove(pending, decisions[i])
		} else {
			p.applyVerdict(pending, p.review(pending, queue.requests[i], decisions[i]))
		}
	}
}

// collectRequests returns the requests of all plans. Tasks without a node come before moves, whose tasks still run.
func (p *planner) collectRequests() requestQueue {
	n := 0
	for _, pl := range p.plans {
		n += len(pl.plan.Place) + len(pl.plan.Moves)
	}
	queue := requestQueue{make([]schedule.Request, 0, n), make([]placement, 0, n)}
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
func (p *planner) enqueueTask(queue *requestQueue, pl servicePlan, t *api.Task) {
	r, home := p.request(pl, t)
	pending := placement{servicePlan: pl, task: t, isStored: p.view.Task(t.Id) != nil, home: home}
	if why := whyAwaitData(home); why != nil {
		p.applyVerdict(pending, verdict{wait: why})
		p.rememberLegacyDataNode(pending)
		return
	}
	if end := p.formerWaitEnd(r); p.now.Before(end) {
		p.replanForFormerNode(pl.svc, end)
		return
	}
	// Such a task can't start, so it must not take room from others or choose the node of its group.
	if p.stillAwaitsAddress(r) {
		p.replanOnRoom(pl.svc)
		return
	}
	queue.add(r, pending)
}

// enqueueMove is like enqueueTask for the successor of a task that should leave its node.
func (p *planner) enqueueMove(queue *requestQueue, pl servicePlan, move *reconcile.Move) {
	r, home := p.request(pl, move.Next)
	pending := placement{servicePlan: pl, task: move.Next, home: home, move: move}
	why := whyAwaitData(home)
	// Without a free address, Apply would create the successor without a node. A stop-first move needs none yet: its
	// request only tests for room, and a later pass creates the successor.
	if why == nil && !move.StopFirst {
		why = p.whyNoAddress(move.Next)
	}
	if why != nil {
		p.decideMove(pending, schedule.Decision{Reason: why})
		return
	}
	r.IsMove = true
	r.Predecessor.ForbidLastResort() // the task that leaves keeps running unless there is other room
	r.ExcludesFaultyHosts = move.HasHostFault
	if move.IsRebalancing {
		r.RebalanceFrom = move.From.NodeId
	}
	queue.add(r, pending)
}

// deferToFormerNodes lets tasks wait for their former nodes instead of taking the ones that were found, where that is
// due (see former_node.go). It returns the other requests, in the memory of queue.
func (p *planner) deferToFormerNodes(queue requestQueue, decisions []schedule.Decision) requestQueue {
	others := requestQueue{queue.requests[:0], queue.placements[:0]}
	for i, pending := range queue.placements {
		r := queue.requests[i]
		if pending.move == nil && p.shouldAwaitFormerNode(r, decisions[i].Node) {
			p.startFormerWait(pending, r)
		} else {
			others.add(r, pending)
		}
	}
	return others
}
