package clusterapi

import (
	"context"
	"errors"
	"fmt"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/security/confine"
	"orch/engine/state"
)

// mayStartConsole returns an error if the caller is confined, and lacks a grant that a new console needs beyond those
// of mayEnter.
func mayStartConsole(ctx context.Context, v state.View, svc *api.Service, release uint64, task *api.TaskSpec) error {
	c := confinementOf(ctx, v)
	if c == nil {
		return nil
	}
	// The node gets the newest declarations of the task's volumes and networks, which may come from any release.
	assigned := &api.StackSpec{Name: svc.Stack, Volumes: v.FindDeclaringStack(svc, task).Volumes}
	for _, name := range task.Networks {
		if n := v.DeclaredNetwork(svc, name); n != nil {
			assigned.Networks = append(assigned.Networks, n)
		}
	}
	action := fmt.Sprintf("open a console of %q", svc.Id)
	if err := c.checkReaches(confine.TaskReaches(assigned, svc.Name, task)); err != nil {
		return c.refuse(action, err)
	}
	if release == defaultRelease {
		return nil // the console has the version that the service runs anyway
	}
	// The volumes and secrets of the selected release may have passed to a privileged service since. So the caller
	// needs the grants for the whole stack, both as it was then and as it is now.
	// console.Declared has checked that the release exists, and gives the console the stack's own values of secrets.
	if err := c.checkStackGrants(draft.WithOwnSecrets(v, v.Release(svc.Stack, release).Spec)); err != nil {
		return c.refuse(action, err)
	}
	return c.refuse(action, c.checkStackGrants(draft.Effective(v, v.Stack(svc.Stack))))
}

// mayEnterConsole returns an error if the caller is confined, and a task is another operator's console. A console
// can outlive its release, and then there is no telling what it reaches.
func mayEnterConsole(ctx context.Context, v state.View, t *api.Task) error {
	if t.Console == nil {
		return nil
	}
	c := confinementOf(ctx, v)
	if c == nil || c.operator == t.Console.Operator {
		return nil
	}
	return c.refuse(fmt.Sprintf("enter %q", t.Id), errors.New("it is another operator's console"))
}
