package worker

import (
	"context"
	"slices"
	"sync"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// checkRoles runs the checks of the task's roles for as long as it runs, until ctx ends. It doesn't depend on the
// actor's calls to the runtime, so roles keep changing while that is down or hangs.
func (a *actor) checkRoles(ctx context.Context) {
	for len(a.t.Spec.Roles) > 0 && ctx.Err() == nil {
		during, cancel := context.WithCancel(ctx)
		a.mu.Lock()
		a.endRoleChecks = cancel
		a.mu.Unlock()
		checked := a.checkable()
		var checks sync.WaitGroup
		if checked != nil {
			for _, r := range a.t.Spec.Roles {
				check := afterPass(r.Check, slices.Contains(checked.Roles, r.Name))
				check = sinceStart(check, checked.StartedAt.AsTime())
				report := func(h Health) { a.applyRoleResult(during, r.Name, h) }
				checks.Go(func() { a.check(during, check, checked.Address, a.checkCommand(during), report) })
			}
		}
		a.awaitOtherTarget(during, checked)
		cancel()
		checks.Wait()
	}
}

// awaitOtherTarget waits until the role checks have to start, stop or use another address, or until ctx ends. checked
// is the result of checkable that they are based on.
func (a *actor) awaitOtherTarget(ctx context.Context, checked *api.TaskStatus) {
	wasCheckable := checked != nil
	for {
		select {
		case <-ctx.Done():
			return
		case <-a.announced.C():
		}
		latest := a.checkable()
		isCheckable := latest != nil
		if isCheckable != wasCheckable || latest.GetAddress() != checked.GetAddress() {
			return
		}
	}
}

// checkable returns the task's status if it may have roles, or nil. The engine's status won't do: after a reboot,
// its address may belong to another task.
func (a *actor) checkable() *api.TaskStatus {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.isOwnStatus || !mayHaveRoles(a.status) || !a.outage.Unobserved.IsZero() {
		return nil
	}
	return a.status
}

func mayHaveRoles(s *api.TaskStatus) bool {
	return hasStarted(s) && s.State <= api.TaskState_TASK_STATE_RUNNING
}

// dropRoles ends the task's roles and their checks, whose last results may be out of date by the time that the task can
// be observed again. Only a probe that passes then brings a role back. a.mu is held.
func (a *actor) dropRoles() {
	if a.endRoleChecks != nil {
		a.endRoleChecks()
	}
	a.status = proto.CloneOf(a.status)
	a.status.Roles = nil
}

// applyRoleResult applies the result of a role's check. A task that had the role when this agent started keeps it until
// the check has failed as often as it allows, so that a restart leaves no gap.
func (a *actor) applyRoleResult(during context.Context, name string, h Health) {
	a.update(func(s *api.TaskStatus) {
		if during.Err() != nil {
			return // a late result must not bring back a role that dropRoles has ended
		}
		at, has := slices.BinarySearch(s.Roles, name)
		switch {
		case h.Healthy && !has:
			s.Roles = slices.Insert(s.Roles, at, name)
		case h.GivenUp && has:
			s.Roles = slices.Delete(s.Roles, at, at+1)
		}
	})
}
