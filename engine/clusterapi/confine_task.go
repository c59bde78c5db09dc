package clusterapi

import (
	"context"
	"errors"
	"fmt"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/security/access"
	"orch/engine/security/ca"
	"orch/engine/security/confine"
	"orch/engine/spec"
	"orch/engine/state"
)

// mayEnter returns an error if the caller is confined, and a task of a service reaches what it has no grant for. That
// happens if an admin has deployed the service or revoked a grant.
func mayEnter(ctx context.Context, v state.View, serviceID string, task *api.TaskSpec) error {
	c := confinementOf(ctx, v)
	if c == nil {
		return nil
	}
	stack, name := spec.SplitServiceID(serviceID)
	if err := access.MayChange(v, ca.From(ctx), stack); err != nil {
		return err
	}
	action := fmt.Sprintf("run commands in or connect to the tasks of %q", serviceID)
	if task == nil {
		return c.refuse(action, errors.New("the task's version is no longer kept"))
	}
	return c.refuse(action, c.checkReaches(c.taskReaches(stack, name, task)))
}

// taskReaches returns what a program reaches from inside a task of the service with a name.
func (c *confinement) taskReaches(stack, name string, task *api.TaskSpec) []*api.Reach {
	// A task only names its volumes, networks and secrets, and releases declare them. It may be older than the stack's
	// present spec, so all kept releases with its version count, too.
	all := confine.TaskReaches(spec.Find(c.ownStacks, stack), name, task)
	version := spec.Version(task)
	for _, r := range c.view.Releases(stack) {
		if svc := spec.Find(r.Spec.GetServices(), name); svc != nil && spec.Version(svc.Task) == version {
			all = append(all, confine.TaskReaches(r.Spec, name, task)...)
		}
	}
	// It may still hold a secret of the cluster that the stack has since replaced with its own value.
	all = c.appendSecretReaches(all, name, task)
	// Its volumes keep the options of whichever release has created them: see checkStackGrants.
	return c.appendVolumeReaches(all, stack, func(vol *api.VolumeSpec) bool {
		return !vol.External && spec.MountsSame(task, vol.Name)
	})
}

// addMissingGrants tells a confined caller what it may not do with a service in one of its own stacks. ClosedVersions
// are the versions whose tasks it may not enter.
func addMissingGrants(ctx context.Context, v state.View, out *api.InspectServiceResponse) {
	c, svc := confinementOf(ctx, v), out.Service
	if c == nil || !c.ownsStack(svc.Stack) {
		return
	}
	// The next release would use the stack's own values of secrets where there are any, and those need no grants.
	if err := c.checkStackGrants(draft.WithOwnSecrets(v, spec.Find(c.ownStacks, svc.Stack))); err != nil {
		out.DeployRefusal = err.Error()
	}
	isChecked := map[string]bool{}
	for _, t := range out.Tasks {
		if !isChecked[t.Version] && mayEnter(ctx, v, svc.Id, v.Version(svc.Id, t.Version).GetTask()) != nil {
			out.ClosedVersions = append(out.ClosedVersions, t.Version)
		}
		isChecked[t.Version] = true
	}
}
