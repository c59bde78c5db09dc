package clusterapi

import (
	"context"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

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
// The wait depends only on the state, so another leader can continue it. wakeFor itself never blocks: the operator's
// engine repeats the request for as long as it gets that error. nil means that there is nothing to wait for.
func (s *Server) wakeFor(ctx context.Context, v state.View, target, purpose string) error {
	svc := wakeableService(v, target)
	if svc == nil {
		return nil
	}
	if !state.IsAsleep(svc) && !isWaking(v, svc, time.Now()) {
		return nil
	}
	if err := s.mayChange(ctx, svc.Stack); err != nil {
		return err
	}
	if err := mayEnter(ctx, v, svc.Id, svc.Spec.Task); err != nil {
		return err
	}
	s.NoteTunnel(svc.Id) // keeps it from falling asleep again
	if state.IsAsleep(svc) {
		entry := &api.AuditEntry{Did: "wake", About: "service " + svc.Id, Detail: purpose}
		audit.Describe(ctx, entry)
		if _, err := s.propose(ctx, scale.Wake(svc.Id, phrase.ScaleEntered(ca.From(ctx).ID))); err != nil {
			return err
		}
	}
	return tunnel.Waking(svc.Id)
}

// wakeableService returns the service with autoscale that would give the target of a tunnel a task by waking, or nil.
// The service needn't be asleep now.
func wakeableService(v state.View, target string) *api.Service {
	id, slot, hasSlot := strings.Cut(target, ".")
	svc := v.Service(id)
	// An idle service is removed, stopped, or has a count of 0 without being asleep.
	if svc.GetSpec().GetAutoscale() == nil || state.IsPinned(svc) || v.Idle(svc) {
		return nil
	}
	if hasSlot && slot != v.WakingKey(id) {
		return nil // a service wakes with one slot, and the target is another one
	}
	return svc
}

// isWaking reports whether a service has just woken, and its first task is on its way to being ready.
func isWaking(v state.View, svc *api.Service, now time.Time) bool {
	// A wake is a change of the count from 0.
	isRecentWake := func(c *api.ScaleChange) bool { return c.From == 0 && now.Sub(c.At.AsTime()) < wakeTimeout }
	if !slices.ContainsFunc(svc.Scale.GetChanges(), isRecentWake) {
		return false
	}
	for _, t := range v.TasksOf(svc.Id) {
		if !state.Wanted(t) {
			continue
		}
		if t.Status.GetReadySince() != nil {
			return false // it is awake
		}
		// Waiting is no use if an attempt has failed, or if no node can take the task.
		if t.Failures > 0 {
			return false
		}
		if t.NodeId == "" && control.NextStart(v, svc, now).GetProblem() != "" {
			return false
		}
	}
	return true
}

// wakeDependencies is wakeFor for all that a service depends on. It goes on after an error, which is usually
// tunnel.Waking, so that they all wake at the same time. It skips the services that the caller may not enter: they wake
// once the service's console exists.
func (s *Server) wakeDependencies(ctx context.Context, v state.View, svc *api.Service, purpose string) (lastErr error) {
	for _, id := range appendDependencies(nil, v, svc) {
		if err := s.wakeFor(ctx, v, id, purpose); err != nil && connect.CodeOf(err) != connect.CodePermissionDenied {
			lastErr = err
		}
	}
	return lastErr
}

// appendDependencies appends the ids of a service's direct and indirect dependencies, once each.
func appendDependencies(ids []string, v state.View, svc *api.Service) []string {
	for _, id := range state.Needs(svc) {
		if dependency := v.Service(id); dependency != nil && !slices.Contains(ids, id) {
			ids = appendDependencies(append(ids, id), v, dependency)
		}
	}
	return ids
}

// checkAwake returns an error if target is a sleeping service, or one of its slots or tasks. An idle service, as in a
// stopped stack, doesn't count, because scaling wouldn't wake it.
func checkAwake(v state.View, target string) error {
	id, _, _ := strings.Cut(target, ".")
	if svc := v.Service(id); !state.IsAsleep(svc) || v.Idle(svc) {
		return nil
	}
	return blocked(
		"service %s is asleep: `orch service scale %[1]s=1` wakes it until `orch service scale %[1]s --auto`", id)
}
