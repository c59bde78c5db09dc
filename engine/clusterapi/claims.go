package clusterapi

import (
	"context"
	"fmt"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/state"
)

// A claim is something that a stack takes from all others: a published port, a route, or a share of its team's limits.
// Two releases that are drafted at the same time could both find port 80 free. So propose checks the claims again, and
// holds a lock from that check until the commit.

// isClaiming reports whether a command can make a stack use more ports, routes or resources: whether it adds to the
// View.PossibleSpecs of the running stacks, or to their consoles. No other command and no loop can, so the rules
// between stacks hold if these are checked and committed one at a time.
func isClaiming(c *api.Command) bool {
	switch kind := c.GetKind().(type) {
	case *api.Command_PutRelease, *api.Command_StartConsole:
		return true
	case *api.Command_SetStack:
		return kind.SetStack.GetAction() == api.StackStart
	case *api.Command_SignalRollout:
		return kind.SignalRollout.GetSignal() == api.SignalRetry
	}
	return false
}

// checkClaims returns an error if a command would take a port or a route of another stack, or exceed the caller's
// limits. A release has passed these checks as a draft, but other stacks may have changed since.
func (s *Server) checkClaims(ctx context.Context, v state.View, c *api.Command) error {
	switch {
	case !isClaiming(c):
		return nil
	case c.GetStartConsole() != nil:
		return checkConsole(ctx, v, c.GetStartConsole())
	case c.GetSetStack() != nil:
		return checkStart(ctx, v, c.GetSetStack().Name)
	case c.GetSignalRollout() != nil:
		return s.checkRetry(ctx, v, c)
	}
	put := c.GetPutRelease() // the only other command that isClaiming accepts
	if err := recheckLimits(ctx, v, put.Release.Spec); err != nil {
		return err
	}
	return s.draftError(draft.CheckClaims(ctx, v, put.Release.Spec, put.KeepStopped))
}

// checkStart returns an error if another stack has taken a port or a route of a stack while that was stopped.
func checkStart(ctx context.Context, v state.View, stack string) error {
	if !v.Stack(stack).GetStopped() {
		return nil // it runs already, so it has its ports and routes
	}
	const keepStopped = false
	err := draft.CheckClaims(ctx, v, &api.StackSpec{Name: stack, Services: v.PossibleSpecs(stack)}, keepStopped)
	if err == nil {
		return nil
	}
	code := connect.CodeFailedPrecondition
	if isConfined(ctx, v) {
		code = connect.CodePermissionDenied
	}
	return connect.NewError(code, fmt.Errorf("cannot start stack %q:\n%w\n"+
		"`orch deploy` with the changed playbook starts it; to start it unchanged, the other stack has to stop first",
		stack, err))
}

// checkRetry checks the release that a retry reopens like a new one.
func (s *Server) checkRetry(ctx context.Context, v state.View, c *api.Command) error {
	svc := v.Service(c.GetSignalRollout().ServiceId)
	ro := v.Rollout(svc.GetRolloutId())
	r := v.Release(svc.GetStack(), ro.GetRelease())
	if r == nil || r.Number != v.Stack(r.Stack).GetRelease() {
		return nil // Apply refuses it
	}
	if _, err := s.admit(ctx, v, r.Spec); err != nil { // a retry has no draft, so this also checks the grants
		return err
	}
	const keepStopped = true // a retry doesn't start a stopped stack
	return s.draftError(draft.CheckClaims(ctx, v, r.Spec, keepStopped))
}
