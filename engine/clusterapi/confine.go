package clusterapi

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/security/access"
	"orch/engine/security/ca"
	"orch/engine/security/confine"
	"orch/engine/security/grants"
	"orch/engine/spec"
	"orch/engine/state"
)

// An operator who may only deploy certain stacks (a team) could escape that limit through a service, say by mounting
// the host's /etc. Such an access is a reach, and needs a grant from an admin, here "bind:/etc". Grants and limits are
// stored for a holder: the operator, or the trust rule or login role through which it has logged in.
//
// There are two ways to use a reach, and so two checks: admit for deploying a service, and mayEnter for running a
// command in a task that someone else may have deployed. Both allow everything to a caller who isn't confined.

// confinement is what applies to a caller who is limited to stacks. Whatever its services can access outside these
// stacks, such as a host's folder, is a reach, and needs one of its grants.
type confinement struct {
	view     state.View
	operator string
	holder   string           // see holderOf
	stacks   []*api.StackSpec // that it may change, sorted by name
	grants   []string
}

// holderOf returns whose grants and limits apply to the caller in ctx, or "" if it isn't limited to stacks.
func holderOf(ctx context.Context, v state.View) string {
	if id := ca.From(ctx); id.Role == ca.Operator && !id.Local { // a caller on the daemon's socket is an admin
		return state.Holder(v.Operator(id.ID))
	}
	return ""
}

// isConfined reports whether the caller in ctx is limited to stacks.
func isConfined(ctx context.Context, v state.View) bool { return holderOf(ctx, v) != "" }

// confinementOf returns the confinement of the caller in ctx, or nil if it isn't limited to stacks.
func confinementOf(ctx context.Context, v state.View) *confinement {
	id, holder := ca.From(ctx), holderOf(ctx, v)
	if holder == "" {
		return nil
	}
	c := &confinement{view: v, operator: id.ID, holder: holder}
	var names []string
	for _, st := range v.Stacks() {
		if st.Removed || access.MayChange(v, id, st.Name) != nil {
			continue
		}
		if s := draft.Effective(v, st); s != nil {
			c.stacks = append(c.stacks, s)
			names = append(names, st.Name)
		}
	}
	// Unlike View.Allowance, this adds the grants that the holder inherits in an upgrade, until they are stored.
	// Without a key, it omits those for the URLs of notify(), but no specification needs them.
	allowance := grants.Upgrade{}.Allowance(v, holder)
	// Its stacks may always use one another.
	c.grants = slices.Concat(allowance.GetGrants(), confine.MutualGrants(names))
	return c
}

// ownsStack reports whether a stack exists, and the caller may change it.
func (c *confinement) ownsStack(name string) bool { return spec.Find(c.stacks, name) != nil }

// checkReaches returns an error that lists the reaches for which the caller has no grant, or nil.
func (c *confinement) checkReaches(all []*api.Reach) error {
	return confine.Refuse(c.holder, c.grants, all)
}

// admit checks the next release of a stack against the caller's grants and limits, and returns the caller's holder, if
// it is confined. It is the draft.Builder.Admit of all plans and releases that operators ask for.
func (s *Server) admit(ctx context.Context, v state.View, next *api.StackSpec) (holder string, err error) {
	c := confinementOf(ctx, v)
	if c == nil {
		return "", nil
	}
	err = errors.Join(c.checkGrants(next), c.checkLimits(next))
	if err == nil {
		return c.holder, nil
	}
	// The caller may plan another team's stack, and propose is what keeps it from deploying that. So this check only
	// chooses the better error: no grant would help.
	if foreign := access.MayChange(v, ca.From(ctx), next.Name); foreign != nil {
		return "", foreign
	}
	return "", c.refuseDeploy(next, c.withSecretAdvice(err, next))
}

func (c *confinement) refuseDeploy(stack *api.StackSpec, why error) error {
	return c.refuse(fmt.Sprintf("deploy stack %q like this", stack.GetName()), why)
}

// checkGrants returns an error if a stack reaches anything that the caller has no grant for.
func (c *confinement) checkGrants(next *api.StackSpec) error {
	// The names of services need grants on networks that outsiders can see. withJoinedNetworks marks which those are.
	all := grants.Reaches(c.view, c.withJoinedNetworks(next))
	// A Docker volume keeps the options that it was created with, whatever later releases declare. So if release 1 has
	// bound a volume to a host's folder, release 2 needs that grant, too, even without the option. An external volume
	// isn't created from its declaration.
	for _, vol := range next.Volumes {
		all = c.withVolumes(all, next.Name, func(old *api.VolumeSpec) bool {
			return !vol.External && !old.External && spec.IsSameVolume(old.Name, vol.Name)
		})
	}
	return c.checkReaches(all)
}

func (c *confinement) checkLimits(next *api.StackSpec) error {
	return confine.CheckLimits(c.view.Allowance(c.holder), c.usage(), next)
}

// usage returns what counts against the caller's limits: its stacks, and the memory of their consoles.
func (c *confinement) usage() confine.Usage {
	usage := confine.Usage{Stacks: c.stacks, Nodes: len(c.view.Nodes()), Possible: map[string][]*api.ServiceSpec{}}
	for _, s := range c.stacks {
		usage.Possible[s.Name] = c.view.PossibleSpecs(s.Name) // also what a rollback or a queued release would run
	}
	for _, t := range c.view.Consoles() {
		if stack, _ := spec.SplitServiceID(t.ServiceId); state.Live(t) && c.ownsStack(stack) {
			usage.Consoles += float64(c.view.Version(t.ServiceId, t.Version).GetTask().GetResources().GetMemoryLimit())
		}
	}
	return usage
}

// refuse returns the error for an action that the caller may not take, or nil if why is nil.
func (c *confinement) refuse(action string, why error) error {
	if why == nil {
		return nil
	}
	return connect.NewError(connect.CodePermissionDenied,
		fmt.Errorf("operator %q is limited to stacks, and may not %s:\n%w", c.operator, action, why))
}

// withVolumes appends the reaches of the selected volumes to all, as any kept release of the stack has declared them.
// It skips those whose grant is already in the list.
func (c *confinement) withVolumes(all []*api.Reach, stack string, selects func(*api.VolumeSpec) bool) []*api.Reach {
	for _, r := range c.view.Releases(stack) {
		for _, vol := range r.Spec.GetVolumes() {
			if !selects(vol) {
				continue
			}
			for _, reach := range confine.VolumeReaches(r.Spec, vol) {
				reach.What += fmt.Sprintf(", as release %d declared it", r.Number)
				if !slices.ContainsFunc(all, func(o *api.Reach) bool { return o.Grant == reach.Grant }) {
					all = append(all, reach)
				}
			}
		}
	}
	return all
}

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
	all := confine.TaskReaches(spec.Find(c.stacks, stack), name, task)
	version := spec.Version(task)
	for _, r := range c.view.Releases(stack) {
		if svc := spec.Find(r.Spec.GetServices(), name); svc != nil && spec.Version(svc.Task) == version {
			all = append(all, confine.TaskReaches(r.Spec, name, task)...)
		}
	}
	// It may still hold a secret of the cluster that the stack has since replaced with its own value.
	all = c.withClusterSecrets(all, name, task)
	// Its volumes keep the options of whichever release has created them: see checkGrants.
	return c.withVolumes(all, stack, func(vol *api.VolumeSpec) bool {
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
	if err := c.checkGrants(draft.WithOwnSecrets(v, spec.Find(c.stacks, svc.Stack))); err != nil {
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

// changedReaches returns what the new and changed services of a draft reach, and any other reach that is new. Plans
// show this list; it refuses nothing.
func changedReaches(v state.View, d *draft.Draft) []*api.Reach {
	var before []*api.Reach
	if st := v.Stack(d.Release.Stack); st != nil && !st.Removed {
		before = grants.Reaches(v, draft.Effective(v, st))
	}
	var changed []*api.Reach
	for _, r := range grants.Reaches(v, d.Release.Spec) {
		serviceChanges := slices.ContainsFunc(d.Changes, func(c *api.Change) bool {
			return c.Name == r.Service && (c.Kind == api.KindService || c.Kind == api.KindJob)
		})
		isSame := func(old *api.Reach) bool { return old.Service == r.Service && old.Grant == r.Grant }
		if serviceChanges || !slices.ContainsFunc(before, isSame) {
			changed = append(changed, r)
		}
	}
	return changed
}
