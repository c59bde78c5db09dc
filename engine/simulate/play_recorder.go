package simulate

import (
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/monitor/event"
	"orch/engine/monitor/webhook"
	"orch/engine/spec"
	"orch/engine/state"
)

// recorder collects the result of a Play from the entries since the start of its release.
type recorder struct {
	play        *Play
	world       *World
	result      *Played
	expected    map[string]*expectedReplicas // by name of the service
	lastEntryAt time.Time
	// beforeRefresh is the state after the last entry before the first automatic refresh, which replaces the rollouts
	// of the played release.
	beforeRefresh state.View
}

// expectedReplicas is the range of the counts that both releases and autoscale have asked for.
// ServicePlayed.Unavailable counts what is missing below it, and Surge what runs above it.
type expectedReplicas struct {
	min, max         int
	slotsBefore      []string // the regular ones when the release began
	isInBothReleases bool
}

func (e *expectedReplicas) include(n int) {
	e.min = min(e.min, n)
	e.max = max(e.max, n)
}

func newRecorder(p *Play, w *World) *recorder {
	r := &recorder{
		play: p, world: w, lastEntryAt: w.Now, beforeRefresh: w.State.View(),
		expected: map[string]*expectedReplicas{},
		result:   &Played{started: w.Now, Services: map[string]*ServicePlayed{}},
	}
	for _, s := range []*api.StackSpec{p.Before.Spec, p.After.Spec} {
		for _, svc := range s.Services {
			id := spec.ServiceID(s.Name, svc.Name)
			n := int(svc.Replicas)
			// With autoscale, the count is in the service's row and not in its spec.
			if row := w.State.View().Service(id); row != nil && svc.Autoscale != nil {
				n = int(state.Replicas(row))
			}
			if before := r.expected[svc.Name]; before != nil {
				before.include(n)
				before.isInBothReleases = true
			} else {
				r.expected[svc.Name] = &expectedReplicas{min: n, max: n, slotsBefore: regularSlots(w.State.View(), id)}
				r.result.Services[svc.Name] = &ServicePlayed{}
			}
		}
	}
	return r
}

func regularSlots(v state.View, service string) (ids []string) {
	for _, slot := range v.SlotsOf(service) {
		if state.IsRegular(slot) {
			ids = append(ids, slot.Id)
		}
	}
	return ids
}

// note records one entry that was committed.
func (r *recorder) note(v state.View, deltas []state.Delta) {
	r.lastEntryAt = r.world.Now
	changedServices := map[string]bool{}
	for _, d := range deltas {
		r.addNotifications(v, d)
		r.noteRefresh(d)
		if text := r.world.Describe(d); text != "" {
			r.result.Events = append(r.result.Events, strings.Split(text, "\n")...)
		}
		for _, row := range []any{d.Before, d.After} {
			switch row := row.(type) {
			case *api.Task:
				changedServices[row.ServiceId] = true
			case *api.Slot:
				changedServices[row.ServiceId] = true
			}
		}
	}
	if len(r.result.Refreshes) == 0 {
		r.beforeRefresh = v
	}
	for id := range changedServices {
		svc := v.Service(id)
		if svc == nil || svc.Spec.Mode == api.ModeJob || !r.play.isPlayed(id) {
			continue
		}
		if s := r.result.Services[svc.Name]; s != nil {
			s.updatePeaks(v, svc, r.expected[svc.Name])
		}
	}
}

func (r *recorder) addNotifications(v state.View, d state.Delta) {
	for _, h := range v.Webhooks() {
		for _, e := range event.Describe(d) {
			if e.Type == "release.needs_operator" {
				continue // playbook tests compare the whole list, and orch 0.2.0 never sent this event
			}
			e.Time = timestamppb.New(r.world.Now)
			if webhook.Wants(h, e) {
				r.result.Notifications = append(r.result.Notifications, Notification{
					To: rollout.Short(h.Name), Type: e.Type, Text: webhook.Fill(h.Template, "", e),
					At: r.world.Now.Sub(r.result.started),
				})
			}
		}
	}
}

// updatePeaks raises Unavailable and Surge to their current values.
func (s *ServicePlayed) updatePeaks(v state.View, svc *api.Service, expected *expectedReplicas) {
	if svc.Spec.Autoscale != nil { // scaling is neither an outage nor a surge
		expected.include(int(state.Replicas(svc)))
	}
	runningTasks, serving := tasksOnUpNodes(v, svc)
	unavailable := expected.min - len(serving)
	allowed := expected.max
	if svc.Spec.Mode == api.ModeGlobal { // it declares no count: it has a slot on each node that fits
		unavailable = unavailableOfGlobal(v, svc, expected.slotsBefore, serving)
		allowed = v.CountRegular(svc.Id)
	}
	if expected.isInBothReleases { // a service that is new or removed is never unavailable
		s.Unavailable = max(s.Unavailable, unavailable)
	}
	s.Surge = max(s.Surge, runningTasks-allowed)
}

// unavailableOfGlobal returns how many slots of a global service are unavailable. Its start on further nodes is like
// scaling up, and no outage. But a task there doesn't make up for one that is missing on a node that the service keeps.
func unavailableOfGlobal(v state.View, svc *api.Service, slotsBefore []string, serving map[string]bool) int {
	interrupted := 0
	for _, slot := range slotsBefore {
		if state.IsRegular(v.Slot(slot)) && !serving[slot] {
			interrupted++
		}
	}
	needed := min(len(slotsBefore), v.CountRegular(svc.Id)) // even if it moves to other nodes
	return max(interrupted, needed-len(serving))
}

// tasksOnUpNodes returns how many tasks of a service run, and which of its regular slots have one that serves.
func tasksOnUpNodes(v state.View, svc *api.Service) (runningTasks int, serving map[string]bool) {
	serving = map[string]bool{}
	for _, t := range v.TasksOf(svc.Id) {
		if v.Node(t.NodeId).GetStatus() != api.NodeUp {
			continue
		}
		if hasProcess(t.Status.GetState()) {
			runningTasks++
		}
		if slot := servedSlot(v, t); state.Serving(t) && state.IsRegular(v.Slot(slot)) {
			serving[slot] = true
		}
	}
	return runningTasks, serving
}

// servedSlot returns the id of the slot that a task serves for. That is its own, except for an adopted twin such as
// web.2+, which serves for web.2 until that has been updated.
func servedSlot(v state.View, t *api.Task) string {
	if regular, isTwin := state.TwinOf(t.SlotId); isTwin && state.SlotRoleOf(v.Slot(t.SlotId)) == state.SlotStandingIn {
		return regular
	}
	return t.SlotId
}
