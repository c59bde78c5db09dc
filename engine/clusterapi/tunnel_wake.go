package clusterapi

import (
	"context"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/control"
	"orch/engine/control/scale"
	"orch/engine/dispatch/tunnel"
	"orch/engine/security/audit"
	"orch/engine/security/ca"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// wakeTimeout is how long after a service has woken a tunnel waits for a ready task.
const wakeTimeout = 2 * time.Minute

// wakeFor wakes the service that a tunnel leads to, if it is asleep. It returns tunnel.Waking until a task is ready.
// The wait depends only on the state, so another leader can continue it.
func (s *Server) wakeFor(ctx context.Context, v state.View, m *api.OpenTunnelRequest) error {
	svc := sleeperOf(v, m.Target)
	if svc == nil || !state.IsAsleep(svc) && !isWaking(v, svc, time.Now()) {
		return nil
	}
	if err := s.mayChange(ctx, svc.Stack); err != nil {
		return err
	}
	if err := mayEnter(ctx, v, svc.Id, svc.Spec.Task); err != nil {
		return err
	}
	s.NoteEntered(svc.Id)
	if state.IsAsleep(svc) {
		audit.Describe(ctx, &api.AuditEntry{Did: "wake", About: "service " + svc.Id, Detail: program(m.Purpose)})
		if _, err := s.propose(ctx, scale.Wake(svc.Id, phrase.ScaleEntered(ca.From(ctx).ID))); err != nil {
			return err
		}
	}
	return tunnel.Waking(svc.Id)
}

// sleeperOf returns the service with autoscale that would give the target of a tunnel a task by waking, or nil.
func sleeperOf(v state.View, target string) *api.Service {
	id, slot, hasSlot := strings.Cut(target, ".")
	svc := v.Service(id)
	if svc.GetSpec().GetAutoscale() == nil || state.IsPinned(svc) || v.Idle(svc) ||
		hasSlot && slot != v.WakingKey(id) {
		return nil
	}
	return svc
}

// isWaking reports whether a service has just woken, and its first task is on its way to being ready.
func isWaking(v state.View, svc *api.Service, now time.Time) bool {
	isRecentWake := func(c *api.ScaleChange) bool { return c.From == 0 && now.Sub(c.At.AsTime()) < wakeTimeout }
	endsWait := func(t *api.Task) bool {
		return state.Wanted(t) && (t.Status.GetReadySince() != nil || t.Failures > 0 ||
			t.NodeId == "" && control.NextStart(v, svc, now).GetProblem() != "")
	}
	return slices.ContainsFunc(svc.Scale.GetChanges(), isRecentWake) &&
		!slices.ContainsFunc(v.TasksOf(svc.Id), endsWait)
}
