package clusterapi

import (
	"context"
	"errors"
	"fmt"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/security/confine"
	"orch/engine/state"
)

// claimsCheck returns an error if a command would take a port or a route of another stack, or exceed the caller's
// limits.
type claimsCheck func(context.Context, state.View) error

// claimsCheckFor returns the check for a command that can make a stack use more ports, routes or resources, or else
// nil. Those commands add to the View.PossibleSpecs of the running stacks, or to their consoles. No other command and
// no loop does, so the rules between stacks hold if these are checked and committed one at a time.
func (s *Server) claimsCheckFor(c *api.Command) claimsCheck {
	switch {
	case c.GetPutRelease() != nil:
		return func(ctx context.Context, v state.View) error { return s.recheckRelease(ctx, v, c.GetPutRelease()) }
	case c.GetStartConsole() != nil:
		return func(ctx context.Context, v state.View) error { return checkConsole(ctx, v, c.GetStartConsole()) }
	case c.GetSetStack().GetAction() == api.StackStart:
		return func(ctx context.Context, v state.View) error { return checkStart(ctx, v, c.GetSetStack().Name) }
	case c.GetSignalRollout().GetSignal() == api.SignalRetry:
		return func(ctx context.Context, v state.View) error { return s.checkRetry(ctx, v, c.GetSignalRollout()) }
	}
	return nil
}

// recheckRelease repeats checks that a release has passed as a draft, because other stacks may have grown since.
func (s *Server) recheckRelease(ctx context.Context, v state.View, put *api.PutRelease) error {
	next := put.Release.Spec
	if c := confinementOf(ctx, v); c != nil {
		if err := c.checkLimits(next); err != nil {
			return c.refuseDeploy(next, err)
		}
	}
	return s.draftError(draft.CheckClaims(ctx, v, next, put.KeepStopped))
}

// checkStart returns an error if another stack has taken a port, a route or a volume of a stack while that was stopped.
func checkStart(ctx context.Context, v state.View, stack string) error {
	if !v.Stack(stack).GetStopped() {
		return nil // it runs already, so it has its ports and routes
	}
	const keepStopped = false
	err := draft.CheckClaims(ctx, v, &api.StackSpec{Name: stack, Services: v.PossibleSpecs(stack)}, keepStopped)
	err = errors.Join(err, draft.CheckWriters(v, stack))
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
func (s *Server) checkRetry(ctx context.Context, v state.View, retry *api.SignalRollout) error {
	svc := v.Service(retry.ServiceId)
	release := v.Release(svc.GetStack(), v.Rollout(svc.GetRolloutId()).GetRelease())
	if release == nil || release.Number != v.Stack(release.Stack).GetRelease() {
		return nil // Apply refuses it
	}
	if _, err := s.admit(ctx, v, release.Spec); err != nil { // a retry has no draft, so this also checks the grants
		return err
	}
	const keepStopped = true // a retry doesn't start a stopped stack
	return s.draftError(draft.CheckClaims(ctx, v, release.Spec, keepStopped))
}

// maxConsoles is how many consoles a service may have at a time.
const maxConsoles = 20

// checkConsole returns an error if one more console would exceed the limits of its service or of the caller.
func checkConsole(ctx context.Context, v state.View, start *api.StartConsole) error {
	if len(v.ConsolesOf(start.ServiceId)) >= maxConsoles {
		return blocked("service %s has %d consoles, which is the limit: close one; `orch ps` shows who has opened them",
			start.ServiceId, maxConsoles)
	}
	c := confinementOf(ctx, v)
	if c == nil {
		return nil
	}
	return c.refuse(fmt.Sprintf("open a console of %q", start.ServiceId),
		confine.CheckConsole(v.Allowance(c.holder), c.usage(), start.Task))
}
