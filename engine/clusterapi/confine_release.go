package clusterapi

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/security/access"
	"orch/engine/security/ca"
	"orch/engine/security/confine"
	"orch/engine/security/grants"
	"orch/engine/spec"
	"orch/engine/state"
)

// admit checks the next release of a stack against the caller's grants and limits, and returns the caller's holder, if
// it is confined. It is the draft.Builder.Admit of all plans and releases that operators ask for.
func (s *Server) admit(ctx context.Context, v state.View, next *api.StackSpec) (holder string, err error) {
	c := confinementOf(ctx, v)
	if c == nil {
		return "", nil
	}
	err = errors.Join(c.checkStackGrants(next), c.checkLimits(next))
	if err == nil {
		return c.holder, nil // anyone may plan any stack; propose checks who may deploy it
	}
	if notOwn := access.MayChange(v, ca.From(ctx), next.Name); notOwn != nil {
		return "", notOwn // no grant would help, so don't suggest one
	}
	return "", c.refuseDeploy(next, c.withSecretAdvice(err, next))
}

func (c *confinement) refuseDeploy(stack *api.StackSpec, why error) error {
	return c.refuse(fmt.Sprintf("deploy stack %q like this", stack.GetName()), why)
}

// checkStackGrants returns an error if a stack reaches anything that the caller has no grant for.
func (c *confinement) checkStackGrants(next *api.StackSpec) error {
	all := grants.Reaches(c.view, c.withActualSharing(next))
	// A Docker volume keeps the options that it was created with, whatever later releases declare. So if release 1 has
	// bound a volume to a host's folder, release 2 needs that grant, too, even without the option. An external volume
	// isn't created from its declaration.
	for _, vol := range next.Volumes {
		all = c.appendVolumeReaches(all, next.Name, func(old *api.VolumeSpec) bool {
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
	usage := confine.Usage{Stacks: c.ownStacks, Nodes: len(c.view.Nodes()), Possible: map[string][]*api.ServiceSpec{}}
	for _, s := range c.ownStacks {
		usage.Possible[s.Name] = c.view.PossibleSpecs(s.Name) // also what a rollback or a queued release would run
	}
	for _, t := range c.view.Consoles() {
		if stack, _ := spec.SplitServiceID(t.ServiceId); state.Live(t) && c.ownsStack(stack) {
			usage.Consoles += float64(c.view.Version(t.ServiceId, t.Version).GetTask().GetResources().GetMemoryLimit())
		}
	}
	return usage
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

// checkGrantsBeforeBuild refuses a stack that lacks a grant before its images are built and stored. The limits are left
// to the release, which may keep the present replica counts.
func checkGrantsBeforeBuild(ctx context.Context, v state.View, stack *api.StackSpec) error {
	c := confinementOf(ctx, v)
	if c == nil {
		return nil
	}
	if access.MayChange(v, ca.From(ctx), stack.GetName()) != nil {
		return nil // it isn't the caller's stack, so no grant would help, and a push is refused anyway
	}
	why := c.checkReaches(grants.Reaches(v, stack))
	if why == nil {
		return nil
	}
	return c.refuseDeploy(stack, c.withSecretAdvice(why, stack))
}
