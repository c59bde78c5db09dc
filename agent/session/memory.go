package session

import (
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/api/resume"
)

// Memory is what engines have sent to this process, so that the next session can resume from it. The zero value has
// nothing. A session starts in three steps:
//  1. Offer puts a short digest of each task into the hello, instead of its whole status.
//  2. Recall returns the statuses for the digests that the engine doesn't recognize.
//  3. Welcome notes that both sides agree on the others, which neither has to send again.
//
// Then one goroutine may call Assign and Follow, and another one News.
type Memory struct {
	resumes bool                   // the last engine can resume sessions
	tasks   map[string]resume.Task // by id
	stamps  map[uint64]uint64      // digests of the endpoint table, by part

	offered map[uint64]*api.TaskStatus // by digest, without those that were recalled
	agreed  map[string]*api.TaskStatus // the same by task id, until the worker reports the task again
}

// Offer fills in what a hello says about the node's tasks and its endpoint table. all are the worker's statuses. A task
// without one isn't offered, as the worker may not have it.
func (m *Memory) Offer(h *api.Hello, all []*api.TaskStatus) {
	m.offered = nil
	if !m.resumes {
		h.Running = all
		return
	}
	h.Resume = &api.Resume{}
	m.offered = make(map[uint64]*api.TaskStatus, len(all))
	var hasher resume.Hasher
	for _, s := range all {
		t, assigned := m.tasks[s.TaskId]
		digest, hasDigest := hasher.Digest(s.TaskId, t, s)
		collides := m.offered[digest] != nil
		if assigned && hasDigest && !collides {
			h.Resume.Tasks = append(h.Resume.Tasks, digest)
			m.offered[digest] = s
		} else {
			h.Running = append(h.Running, s)
		}
	}
	for part, digest := range m.stamps {
		h.Resume.Stamps = append(h.Resume.Stamps, &api.Stamp{Part: part, Digest: digest})
	}
}

// Recall returns the statuses that the engine asks for.
func (m *Memory) Recall(r *api.Recall) (all []*api.TaskStatus) {
	for _, digest := range r.Tasks {
		if s := m.offered[digest]; s != nil {
			all = append(all, s)
			delete(m.offered, digest)
		}
	}
	return all
}

// Welcome returns the statuses that the engine still lacks, as it is too old to read the offer.
func (m *Memory) Welcome(w *api.Welcome) (lacking []*api.TaskStatus) {
	m.resumes = w.Resumes
	m.agreed = make(map[string]*api.TaskStatus, len(m.offered))
	for _, s := range m.offered {
		if w.Resumes {
			m.agreed[s.TaskId] = s
		} else {
			lacking = append(lacking, s)
		}
	}
	return lacking
}

// Assign remembers assignments, and returns them for the worker. Those of a resumed session are completed with the
// tasks that stay, so the worker treats every session alike.
func (m *Memory) Assign(a *api.Assignments) *api.Assignments {
	before := m.tasks
	if a.Full || m.tasks == nil {
		m.tasks = make(map[string]resume.Task, len(before))
	}
	for _, as := range a.Tasks {
		t := resume.Task{
			Created: as.CreatedAt.AsTime().UnixNano(), Desired: as.Desired, Hold: as.Hold, Drained: as.Drained,
			Lost: as.Status.GetState() == api.TaskState_TASK_STATE_LOST, Revision: as.Revision,
		}
		// An assignment without a spec only has what has changed, so the task keeps its revision.
		if previous := before[as.TaskId]; as.Spec == nil && previous.Created == t.Created {
			t.Revision = previous.Revision
		}
		m.tasks[as.TaskId] = t
	}
	if a.Resumed {
		a = m.withUnchanged(a, before)
	}
	for _, id := range a.Removed {
		delete(m.tasks, id)
	}
	m.offered = nil
	return a
}

// withUnchanged returns the first assignments of a resumed session together with the offered tasks that they don't
// mention, and remembers those, too. before has the tasks of the previous session.
func (m *Memory) withUnchanged(a *api.Assignments, before map[string]resume.Task) *api.Assignments {
	full := &api.Assignments{Full: true, Tasks: slices.Clip(a.Tasks), Removed: a.Removed}
	for _, s := range m.offered {
		_, isListed := m.tasks[s.TaskId]
		if isListed || slices.Contains(a.Removed, s.TaskId) {
			continue
		}
		t := before[s.TaskId]
		m.tasks[s.TaskId] = t
		full.Tasks = append(full.Tasks, &api.Assignment{
			TaskId: s.TaskId, CreatedAt: timestamppb.New(time.Unix(0, t.Created)),
			Desired: t.Desired, Hold: t.Hold, Drained: t.Drained, Status: s,
		})
	}
	return full
}

// Follow remembers the stamps of an update of the endpoint table. A stamp is the engine's digest of one part of the
// table. The agent doesn't interpret it, and only returns it in its next hello, to say which content it has.
func (m *Memory) Follow(e *api.Endpoints) {
	if e.Full || m.stamps == nil {
		m.stamps = make(map[uint64]uint64, len(e.Stamps))
	}
	for _, s := range e.Stamps {
		m.stamps[s.Part] = s.Digest
	}
}

// News removes the statuses that the engine had at the start of the session. A worker reports all of them again after
// full assignments. It never modifies a status, so the same pointer means that nothing has changed.
func (m *Memory) News(all []*api.TaskStatus) (news []*api.TaskStatus) {
	for _, s := range all {
		if m.agreed[s.TaskId] != s {
			news = append(news, s)
		}
		delete(m.agreed, s.TaskId)
	}
	return news
}
