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
//  2. The engine computes the tasks' digests from the state. It recalls the digests that match none: it asks for
//     the statuses of these tasks.
//  3. The session's first assignments and its first table leave out what has matched.
//
// Say node a runs web.1 and db.1, and web.1 has failed during the election. Then only web.1 is recalled and assigned
// again.

// resumption is what a node keeps from its earlier sessions. It is zero if the session doesn't resume.
type resumption struct {
	matching sentTasks // the tasks that the agent has exactly as the state does
	stamps   stamps    // of the parts of the table that it has

	// These cache all tasks of the node for as long as the state doesn't change, because looking them up takes longer
	// than comparing them.
	comparedView  state.View
	comparedTasks []*api.Task
}

func (r resumption) isResumed() bool { return r.matching != nil }

// tasksOn returns the tasks of the node.
func (r resumption) tasksOn(v state.View, node string) []*api.Task {
	if v == r.comparedView {
		return r.comparedTasks
	}
	return v.TasksOn(node)
}

// idsToSend returns the ids of the tasks whose assignments may have to be sent. If the state has changed since the
// comparison, that may be any of them.
func (r resumption) idsToSend(v state.View, node string) (ids []string) {
	if v != r.comparedView {
		return r.matching.withCurrentIDs(v, node) // the node's present tasks, and matching ones that have gone since
	}
	for _, t := range r.comparedTasks {
		if _, matches := r.matching[t.Id]; !matches {
			ids = append(ids, t.Id)
		}
	}
	return ids
}

// negotiateResumption compares what a hello offers with the state. It fetches the statuses of the tasks that differ and
// adds them to the hello, which then has all that the state lacks.
func (d *Dispatcher) negotiateResumption(
	h *api.Hello, stream *connect.BidiStream[api.AgentMessage, api.EngineMessage],
) (resumption, error) {
	r, recalled := d.compare(h)
	if len(recalled) == 0 {
		return r, nil
	}
	recall := &api.Recall{Tasks: recalled}
	if err := stream.Send(&api.EngineMessage{Kind: &api.EngineMessage_Recall{Recall: recall}}); err != nil {
		return r, err
	}
	m, err := stream.Receive()
	if err != nil {
		return r, err
	}
	if m.GetReport() == nil {
		return r, connect.NewError(connect.CodeInvalidArgument, errors.New("a Recall must be answered with a report"))
	}
	h.Running = append(h.Running, m.GetReport().Statuses...)
	return r, nil
}

// compare returns what the node of a hello keeps, and the digests that match none of its tasks.
func (d *Dispatcher) compare(h *api.Hello) (r resumption, recalled []uint64) {
	if h.Resume == nil { // the agent has just started, or is too old to resume
		return r, nil
	}
	r.matching = make(sentTasks, len(h.Resume.Tasks))
	r.stamps = make(stamps, len(h.Resume.Stamps))
	for _, s := range h.Resume.Stamps {
		r.stamps[s.Part] = s.Digest
	}
	d.closeSession(h.NodeId)
	if d.reports.hasUncommitted(h.NodeId) {
		// No match can be trusted. The state and the agent may both have web.1 as ready, while an older "not ready" is
		// still on its way into the log.
		return r, h.Resume.Tasks
	}
	unmatched := make(map[uint64]bool, len(h.Resume.Tasks))
	for _, digest := range h.Resume.Tasks {
		unmatched[digest] = true
	}
	r.comparedView = d.Store.View()
	r.comparedTasks = r.comparedView.TasksOn(h.NodeId)
	var hasher resume.Hasher
	for _, t := range r.comparedTasks {
		sent := mutablePartOf(t)
		// A status that can't be encoded has no digest, and so counts as different.
		if digest, ok := hasher.Digest(t.Id, sent, t.Status); ok && unmatched[digest] {
			r.matching[t.Id] = sent
			delete(unmatched, digest)
		}
	}
	return r, slices.Sorted(maps.Keys(unmatched))
}

// closeSession closes the session of a node, if it has one, so that it enqueues no more statuses.
func (d *Dispatcher) closeSession(node string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if s := d.sessions[node]; s != nil {
		s.close()
	}
}

// stamps are the digests of the parts of the endpoint table that a node has, by part.
type stamps map[uint64]uint64

func (all stamps) has(s *api.Stamp) bool {
	digest, ok := all[s.Part]
	return ok && digest == s.Digest
}
