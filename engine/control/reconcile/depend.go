package reconcile

import (
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/state/presence"
)

// A task isn't placed until the services in its depends_on are up. For example, web depends on db, which has 3
// replicas. The first task of web.1 waits until all 3 are ready, but a later task of web.1 needs only one. With the
// condition "started", they needn't be ready. With a role, one ready task has to hold that role. For jobs, see
// depend_job.go.

func dependsOn(svc *api.Service, name string) bool {
	return slices.ContainsFunc(svc.Spec.DependsOn, func(d *api.Dependency) bool { return d.Service == name })
}

// startKind says which task waits for a dependency.
type startKind int

const (
	firstStart startKind = iota // the first one of its slot
	laterStart
)

// dependencyKey identifies a result of whyUnmet.
type dependencyKey struct {
	service, condition, role string
	start                    startKind
}

// whyUnmet returns why a dependency keeps a task from starting, or nil. It checks each dependency once for all slots.
func (s *service) whyUnmet(d *api.Dependency, start startKind) *api.Phrase {
	if s.unmet == nil {
		s.unmet = map[dependencyKey]*api.Phrase{}
	}
	key := dependencyKey{d.Service, d.Condition, d.Role, start}
	why, known := s.unmet[key]
	if !known {
		why = s.checkDependency(d, start)
		s.unmet[key] = why
	}
	return why
}

func (s *service) checkDependency(d *api.Dependency, start startKind) *api.Phrase {
	other := s.view.Service(spec.ServiceID(s.svc.Stack, d.Service))
	switch {
	case other == nil || other.Removed:
		return phrase.DependencyMissing
	case other.Stack != s.svc.Stack && s.view.Stack(other.Stack).GetStopped():
		return phrase.DependencyStopped(other.Stack) // if its own stack is stopped, the service starts nothing anyway
	case other.Spec.Mode == api.ModeJob:
		return s.whyJobUnmet(d, other)
	case state.IsAsleep(other):
		return phrase.DependencyAsleep
	}

	own := s.view.Rollout(s.svc.RolloutId)
	isRollingBack := rollout.IsRevert(own) && own.Outcome == ""
	// `orch rollback --now` doesn't wait for health: the bad version may be what keeps the other service from being
	// ready. That excuses no service without a stable spec, such as one that this rollback has created again. It has
	// yet to finish its first start.
	skipsHealth := state.IsRushingBack(own) && other.StableSpec != nil
	need := taskNeed{
		// One bad replica of a database must not keep its clients down, so restarts and rollbacks only need one task.
		all:         start == firstStart && !isRollingBack,
		onlyStarted: d.Condition == api.ConditionStarted || skipsHealth,
	}
	if d.Role != "" && !need.onlyStarted {
		return s.whyRoleUnmet(d, other)
	}
	return s.whyTooFewTasks(d, other, need)
}

// taskNeed is what a dependency requires of the tasks of another service.
type taskNeed struct {
	all         bool // each replica has to run; otherwise one is enough
	onlyStarted bool // they needn't be ready
}

// whyTooFewTasks returns why the tasks of another service don't meet a need, or nil if they do. A service that is
// scaled to 0 meets any need, unless it is asleep, which checkDependency has ruled out.
func (s *service) whyTooFewTasks(d *api.Dependency, other *api.Service, need taskNeed) *api.Phrase {
	want := int(state.Replicas(other))
	if other.Spec.Mode == api.ModeGlobal {
		want = s.view.CountRegular(other.Id) // the number of its regular slots
		// A new global service has no slots until it is first planned, and must not pass for one that is scaled to 0.
		// Restarts and rollbacks don't wait for those slots, and a cluster without nodes can't have any.
		if nodes, _ := s.view.Size(); want == 0 && need.all && nodes > 0 {
			return phrase.DependencyHasNoTask
		}
	}
	if !need.all || other.Spec.Autoscale != nil { // a count that rises under load must not hold up its clients
		want = min(want, 1)
	}
	have, why := s.countRunning(d, other, need, want)
	if have >= want {
		return nil
	}
	if want > 1 { // a first start doesn't wait for absent nodes, as long as one task runs
		want = max(want-s.countAwaitingNodes(other), 1)
	}
	// A task that has exited for good did start, but will never be ready. It only counts if the playbook declares the
	// condition "started", not if `orch rollback --now` has set need.onlyStarted.
	completed := completedSlots(s.view, other)
	if d.Condition == api.ConditionStarted {
		have += len(completed)
	} else if len(completed) > 0 {
		why = phrase.SlotCompleted(slotName(d, other, completed[0]))
	}
	if have >= want {
		return nil
	}
	if why == nil {
		why = phrase.DependencyHasNoTask
	}
	if want > 1 {
		return phrase.DependencyPartly(have, want, why)
	}
	return why
}

// countAwaitingNodes returns how many slots of another service can't serve until an absent node returns.
func (s *service) countAwaitingNodes(other *api.Service) (n int) {
	for slot, tasks := range s.view.SlotTasks(other.Id) {
		if !slices.ContainsFunc(tasks, s.isServing) && presence.OfSlot(s.view, other, slot) != nil {
			n++
		}
	}
	return n
}

// countRunning counts the tasks of another service that meet a need, up to limit. It also returns what is wrong with
// the first one that doesn't, or nil.
func (s *service) countRunning(d *api.Dependency, other *api.Service, need taskNeed, limit int) (int, *api.Phrase) {
	count := 0
	var why *api.Phrase
	for t := range s.view.EachTaskOf(other.Id) {
		if count >= limit {
			break
		}
		if !state.Wanted(t) {
			continue
		}
		runs := s.isServing(t)
		if !runs && need.onlyStarted {
			runs = hasStarted(t) && !s.isUnobserved(t)
		}
		n := s.node(t.NodeId)
		// A status only counts if the node's current agent has reported it, as the host may have restarted since.
		if runs && n.GetStatus() != api.NodeDown && s.isReported(t) {
			count++
			continue
		}
		if why != nil {
			continue
		}
		slot := slotName(d, other, t.SlotId)
		switch {
		case n.GetStatus() == api.NodeDown:
			why = phrase.SlotOnDownNode(slot, n.Name)
		case runs:
			why = phrase.SlotUnreported(slot, n.GetName())
		default:
			why = whyUnready(slot, t)
		}
	}
	return count, why
}

// slotName names a slot of another service as the dependency names that service: "db.1" or "shared/db.1".
func slotName(d *api.Dependency, other *api.Service, slotID string) string {
	return d.Service + strings.TrimPrefix(slotID, other.Id)
}

// completedSlots returns the ids of a service's slots that have run their version to its end.
func completedSlots(v state.View, svc *api.Service) (ids []string) {
	if !mayComplete(svc) {
		return nil
	}
	for slot, tasks := range v.SlotTasks(svc.Id) {
		if state.IsRegular(slot) && hasCompleted(slot, state.Latest(tasks)) {
			ids = append(ids, slot.Id)
		}
	}
	return ids
}

// whyUnready returns the state of a slot's task. The reason of its wait is shown at the task
// itself, not at all that depend on it.
func whyUnready(slot string, t *api.Task) *api.Phrase {
	switch {
	case t.Wait != nil && t.Failures > 0:
		return phrase.SlotFailed(slot)
	case t.Wait != nil:
		return phrase.SlotWaits(slot)
	}
	switch t.Status.GetState() {
	case api.TaskState_TASK_STATE_PENDING, api.TaskState_TASK_STATE_ASSIGNED:
		return phrase.SlotPlacing(slot)
	case api.TaskState_TASK_STATE_PREPARING:
		return phrase.SlotPreparing(slot)
	case api.TaskState_TASK_STATE_STARTING:
		return phrase.SlotStarting(slot)
	}
	return phrase.SlotUnready(slot)
}

// Dependencies returns what a service depends on, and what is missing for its first tasks to start.
func Dependencies(v state.View, svc *api.Service, now time.Time) []*api.DependencyStatus {
	s := newService(v, svc, state.Everywhere, now)
	var all []*api.DependencyStatus
	for _, d := range svc.Spec.DependsOn {
		all = append(all, &api.DependencyStatus{
			Service: d.Service, Condition: d.Condition, Role: d.Role, Missing: phrase.Text(s.whyUnmet(d, firstStart)),
		})
	}
	return all
}
