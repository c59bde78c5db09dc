package draft

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/control/rollout"
)

// Check returns an error if the draft of a playbook must not be committed: it differs from the plan that req carries
// out, or it would do harm that req doesn't accept with Replace or Force.
func (b *Builder) Check(ctx context.Context, d *Draft, req *api.ApplyRequest) error {
	if err := d.checkSpecOfPlan(req); err != nil {
		return err
	}
	if err := b.checkOpsOfPlan(ctx, d, req); err != nil {
		return err
	}
	if why := otherFileProblem(b.View(), d.Release, d.bundle); why != "" && !req.Replace {
		return refusal(Blocked, errors.New(why))
	}
	if req.Force {
		return nil
	}
	if err := refuseBroken(d.Broken); err != nil {
		return err
	}
	if err := refuseUnreachable(d); err != nil {
		return err
	}
	if err := b.refuseHopeless(ctx, d); err != nil {
		return err
	}
	why, err := b.newReplicaNeedingAbsent(ctx, d)
	if why == "" {
		return err
	}
	return refusal(Blocked, fmt.Errorf("nothing was changed: %s: --force deploys it anyway", why))
}

// checkSpecOfPlan refuses a draft that has another spec or base than the plan that req carries out, if there is one.
func (d *Draft) checkSpecOfPlan(req *api.ApplyRequest) error {
	hasSameBase := req.BaseRelease == d.Base
	if req.SpecHash == "" || (hasSameBase && req.SpecHash == d.Hash()) {
		return nil
	}
	why := fmt.Sprintf("stack %q or the playbook has changed since it was made, or orch was upgraded", d.Release.Stack)
	if hasSameBase && slices.ContainsFunc(d.Release.Spec.Services, hasObservedOrder) {
		why += ", or tasks have changed a writable folder, which decides whether they stop first"
	}
	return refusal(Stale, fmt.Errorf("the plan is stale: %s; plan again", why))
}

// checkOpsOfPlan simulates a draft, and refuses it if its rollouts differ from the plan that req carries out.
func (b *Builder) checkOpsOfPlan(ctx context.Context, d *Draft, req *api.ApplyRequest) error {
	if req.PlanHash == "" {
		return nil
	}
	plan, err := b.simulate(ctx, d)
	if err != nil || plan.Hash == req.PlanHash {
		return err
	}
	return refusal(Stale, fmt.Errorf("the plan for stack %q is out of date: %s; plan again",
		d.Release.Stack, whyStale(req, plan)))
}

// simulateRollouts returns the plan of a draft, or nil if it has no rollout or the simulation takes too long. The
// release is then committed anyway, and its rollouts report any problem themselves.
func (b *Builder) simulateRollouts(ctx context.Context, d *Draft) (*api.Plan, error) {
	if !slices.ContainsFunc(d.Changes, func(c *api.Change) bool { return c.Effect == api.EffectRollout }) {
		return nil, nil
	}
	limited, cancel := context.WithTimeout(ctx, simulationTimeout)
	defer cancel()
	plan, err := b.simulate(limited, d)
	if limited.Err() != nil && ctx.Err() == nil {
		return nil, nil // the simulation has timed out, but the request hasn't
	}
	return plan, err
}

// refuseHopeless returns an error if a rollout of a draft would fail for lack of room, or needs an absent node.
func (b *Builder) refuseHopeless(ctx context.Context, d *Draft) error {
	plan, err := b.simulateRollouts(ctx, d)
	if plan == nil {
		return err
	}
	why, advice := hopelessRollout(plan)
	why = cmp.Or(d.rolloutNeedingAbsent(b.View(), plan), why)
	if why == "" {
		return nil
	}
	if advice != "" {
		advice = "\nTo let it start: " + advice
	}
	return refusal(Blocked, fmt.Errorf(
		"nothing was changed: %s: `orch plan` shows it, --force deploys it anyway%s", why, advice))
}

// hopelessRollout returns which rollout of a plan can't succeed for lack of room, and why, or "" if all
// can. The advice may be empty.
func hopelessRollout(p *api.Plan) (problem, advice string) {
	for _, r := range p.Rollouts {
		if r.Outcome == "" || r.Outcome == api.OutcomeSucceeded {
			continue
		}
		for _, t := range p.Tasks {
			// Reason says why a task has found no node, and HoldWhy why it has to wait for the room of the task that it
			// replaces.
			if why := cmp.Or(t.HoldWhy, t.Reason); why != "" && strings.HasPrefix(t.Slot, r.Service+".") {
				lacks := "can't be placed"
				if t.AwaitsData {
					lacks = "can't get to its data"
				}
				return fmt.Sprintf("the rollout of %s would fail, as %s %s: %s",
					r.Service, rollout.Short(t.Slot), lacks, why), t.Advice
			}
		}
	}
	return "", ""
}

// whyStale returns which part of a plan no longer holds.
func whyStale(req *api.ApplyRequest, now *api.Plan) string {
	switch {
	case req.BaseRelease != now.BaseRelease:
		return "there is a newer release"
	case req.SpecHash != "" && req.SpecHash != now.SpecHash:
		return "the playbook or its parameters have changed"
	}
	return "the ops of its rollouts have changed"
}
