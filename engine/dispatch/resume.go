package dispatch

import (
	"errors"
	"maps"
	"slices"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/api/resume"
	"orch/engine/state"
)

// After an election, all agents reconnect, and nearly all that they know is still right. So a session resumes:
//  1. The agent's hello has a digest for each of its tasks, which covers the status and the assignment, and a digest (a
//     stamp) for each part of the endpoint table.
//  2. The engine computes the tasks' digests from the state. It recalls those of the agent that match none: it asks for
//     the statuses of these tasks.
//  3. What matches is the agreement. The session's first assignments and its first table leave that out.
//
// Say node a runs web.1 and db.1, and web.1 has failed during the election. Then only web.1 is recalled and assigned
// again.

// agreement is what a node keeps from its earlier sessions. The zero value is that of a session that doesn't resume.
type agreement struct {
	matching sentTasks // the tasks that the agent has exactly as the state does
	stamps   stamps    // of the parts of the table that it has

	// tasks caches all tasks of the node, as they are in view. Looking them up takes longer than comparing them, so
	// that is only repeated if the state has changed. If nothing was compared, view is zero, and equals no real view.
	view  state.View
	tasks []*api.Task
}

// tasksOn returns the tasks of the agreement's node.
func (a agreement) tasksOn(v state.View, node string) []*api.Task {
	if v == a.view {
		return a.tasks
	}
	return v.TasksOn(node)
}

// differing returns the ids of the tasks whose assignments may have to be sent. If the state has changed since the
// comparison, that may be any of them.
func (a agreement) differing(v state.View, node string) (ids []string) {
	if v != a.view {
		return a.matching.all(v, node) // the node's present tasks, and matching ones that have gone since
	}
	for _, t := range a.tasks {
		if _, matches := a.matching[t.Id]; !matches {
			ids = append(ids, t.Id)
		}
	}
	return ids
}

// agree compares what a hello offers with the state. It fetches the statuses of the tasks that differ and adds them to
// the hello, which then has all that the state lacks.
func (d *Dispatcher) agree(
	h *api.Hello, stream *connect.BidiStream[api.AgentMessage, api.EngineMessage],
) (agreement, error) {
	a, recalled := d.compare(h)
	if len(recalled) == 0 {
		return a, nil
	}
	recall := &api.Recall{Tasks: recalled}
	if err := stream.Send(&api.EngineMessage{Kind: &api.EngineMessage_Recall{Recall: recall}}); err != nil {
		return a, err
	}
	m, err := stream.Receive()
	if err != nil {
		return a, err
	}
	if m.GetReport() == nil {
		return a, connect.NewError(connect.CodeInvalidArgument, errors.New("a Recall must be answered with a report"))
	}
	h.Running = append(h.Running, m.GetReport().Statuses...)
	return a, nil
}

// compare returns what the node of a hello keeps, and the digests that match none of its tasks.
func (d *Dispatcher) compare(h *api.Hello) (a agreement, recalled []uint64) {
	if h.Resume == nil { // the agent has just started, or is too old to resume
		return a, nil
	}
	a.matching = make(sentTasks, len(h.Resume.Tasks))
	a.stamps = make(stamps, len(h.Resume.Stamps))
	for _, s := range h.Resume.Stamps {
		a.stamps[s.Part] = s.Digest
	}
	allCommitted := d.endReports(h.NodeId)
	if !allCommitted {
		return a, h.Resume.Tasks // the state is about to change, so no match with it can be trusted
	}
	unmatched := make(map[uint64]bool, len(h.Resume.Tasks))
	for _, digest := range h.Resume.Tasks {
		unmatched[digest] = true
	}
	a.view = d.Store.View()
	a.tasks = a.view.TasksOn(h.NodeId)
	var hasher resume.Hasher
	for _, t := range a.tasks {
		sent := sentOf(t)
		// A status that can't be encoded has no digest, and so counts as different.
		if digest, ok := hasher.Digest(t.Id, sent, t.Status); ok && unmatched[digest] {
			a.matching[t.Id] = sent
			delete(unmatched, digest)
		}
	}
	return a, slices.Sorted(maps.Keys(unmatched))
}

// endReports closes the earlier session of a node, so that it adds no more statuses, and reports whether all of its
// statuses are committed. If they aren't, digests can mislead: the state and the agent may both have web.1 as ready,
// while an older "not ready" is still on its way into the log.
func (d *Dispatcher) endReports(node string) (committed bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if old := d.sessions[node]; old != nil {
		old.close()
	}
	return !d.reports.has(node)
}

// report takes statuses from a session, unless that has ended: the node's next one makes up for them.
func (d *Dispatcher) report(s *session, r *api.ReportStatus) {
	d.mu.Lock()
	defer d.mu.Unlock()
	select {
	case <-s.closed:
	default:
		r.NodeId = s.node
		d.reports.enqueue(r) // without waiting for the commit: the batch keeps the order
	}
}

// stamps are the digests of the parts of the endpoint table that a node has, by part.
type stamps map[uint64]uint64

func (all stamps) has(s *api.Stamp) bool {
	digest, ok := all[s.Part]
	return ok && digest == s.Digest
}
