package clusterapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/security/confine"
	"orch/engine/state"
)

// mayStartConsole returns an error if the caller is confined, and lacks a grant that a new console needs beyond those
// of mayEnter. release is the one that the caller has selected, or 0.
func mayStartConsole(ctx context.Context, v state.View, svc *api.Service, release uint64, task *api.TaskSpec) error {
	c := confinementOf(ctx, v)
	if c == nil {
		return nil
	}
	// The node gets the newest declarations of the task's volumes and networks, which may come from any release.
	assigned := &api.StackSpec{Name: svc.Stack, Volumes: v.Declaring(svc, task).Volumes}
	for _, name := range task.Networks {
		if n := v.DeclaredNetwork(svc, name); n != nil {
			assigned.Networks = append(assigned.Networks, n)
		}
	}
	why := confine.Refuse(c.holder, c.grants, confine.TaskReaches(assigned, svc.Name, task))
	if release != 0 { // its volumes and secrets may have passed to a privileged service since
		why = cmp.Or(why, c.checkGrants(draft.WithOwnSecrets(v, v.Release(svc.Stack, release).Spec)),
			c.checkGrants(draft.Effective(v, v.Stack(svc.Stack))))
	}
	return c.refuse(fmt.Sprintf("open a console of %q", svc.Id), why)
}

// mayEnterConsole returns an error if the caller is confined, and a task is another operator's console. A console
// outlives releases, so none of them may tell any more what it reaches.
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
