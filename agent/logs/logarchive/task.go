package logarchive

import (
	"cmp"
	"slices"
	"strings"

	"orch/agent/task"
	"orch/engine/api"
)

// Key identifies a task, or a run of a sidecar. The id alone doesn't, because a new slot counts from 1 again.
type Key struct {
	ID      string `json:"id"`
	Created int64  `json:"created"` // by the engine's clock; like all times here, in nanoseconds since 1970
}

// main returns the key of the task that a sidecar belongs to.
func (k Key) main() Key { return Key{task.MainID(k.ID), k.Created} }

// Task describes the task that wrote a log.
type Task struct {
	Key
	Runtime      string `json:"runtime"`
	StackCreated int64  `json:"stack_created"` // 0: the engine was too old to say
	Run          uint64 `json:"run"`           // of a job
}

// slot returns the id of the task's slot.
func (k Key) slot() string {
	slot, _, _ := strings.Cut(k.ID, "#")
	return slot
}

func (t Task) matches(q *api.LogsQuery) bool {
	stack, _, _ := strings.Cut(t.ID, "/")
	service, _, _ := strings.Cut(t.ID, ".")
	if !slices.Contains([]string{stack, service, t.slot(), t.main().ID}, q.Of) {
		return false
	}
	if q.Run != 0 && q.Run != t.Run {
		return false
	}
	// A stack that reuses the name of a removed one must not get its logs.
	stackCreated := q.StackCreatedAt.AsTime().UnixNano()
	if t.StackCreated == stackCreated {
		return true
	}
	// If the engine didn't say which stack it was, the task counts unless it is older than this one.
	return t.StackCreated == 0 && t.Created >= stackCreated
}

// List returns the tasks that a query selects, newest first. Their logs are archived, or still expected.
func (a *Archive) List(q *api.LogsQuery) []*api.LoggedTask {
	a.load()
	// The notes come first: a log is saved before its note is deleted.
	var all []Task
	for _, t := range a.AllExpected() {
		if t.matches(q) {
			all = append(all, t)
		}
	}
	a.mu.Lock()
	for _, l := range a.logs {
		if l.matches(q) {
			all = append(all, l.Task)
		}
	}
	a.mu.Unlock()
	slices.SortFunc(all, func(x, y Task) int {
		return cmp.Or(cmp.Compare(y.Created, x.Created), cmp.Compare(x.main().ID, y.main().ID))
	})
	var listed []*api.LoggedTask
	inSlot := map[string]uint32{}
	for _, t := range slices.CompactFunc(all, func(x, y Task) bool { return x.main() == y.main() }) {
		inSlot[t.slot()]++
		if q.PerSlot == 0 || inSlot[t.slot()] <= q.PerSlot {
			listed = append(listed, &api.LoggedTask{Id: t.main().ID, Created: t.Created, Run: t.Run})
		}
	}
	return listed
}
