package draft

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/spec"
)

// Plan returns what a draft would change.
func (b *Builder) Plan(ctx context.Context, d *Draft) (*api.Plan, error) {
	p, err := b.simulate(ctx, d)
	if err != nil {
		return nil, err
	}
	// The plan has its hashes already, so nothing below affects them.
	p.Spec = spec.WithoutSensitive(p.Spec, d.secretValues)
	p.BaseSource = runningSource(b.View(), p.Stack)
	p.Warnings = slices.Concat(p.Warnings, d.rerunWarnings(b.View()))
	// A saved plan is deployed without the usual question, because its reader has agreed to it.
	for _, change := range d.Reverts(b.View(), time.Now()) {
		p.Warnings = append(p.Warnings, "warning: this reverts what an operator has changed: "+change)
	}
	return p, nil
}

// simulate returns the plan of a draft. It simulates the ops of its rollouts and the placement of
// new tasks on a copy of the cluster.
func (b *Builder) simulate(ctx context.Context, d *Draft) (*api.Plan, error) {
	p := &api.Plan{
		Stack: d.Release.Stack, BaseRelease: d.Base, SpecHash: d.Hash(), Changes: d.Changes,
		Spec: d.Release.Spec, Warnings: d.Warnings, BundleHash: d.Release.BundleHash, ParamsJson: d.Release.ParamsJson,
		Images: d.Images, Broken: d.Broken, Volumes: d.Volumes, Builds: d.plannedBuilds, Refresh: d.refresh,
	}
	if len(d.Changes) > 0 {
		// The simulation assumes that the operator agrees to adopt the existing Docker volumes that the release needs,
		// and to replace the files that tasks have changed.
		v := withAdoptions(b.View(), d.Volumes)
		put := proto.CloneOf(d.put())
		put.Release.DropsFiles = len(d.DetachedFiles(v)) > 0
		rollouts, tasks, after, err := simulate.Ahead(ctx, v, put, b.Strategy, time.Now())
		if err != nil {
			return nil, err
		}
		p.Rollouts, p.Tasks = rollouts, tasks
		p.Warnings = slices.Concat(p.Warnings, sleeperWarnings(v, after, "release"), SubnetNotes(v, after, p.Stack))
	}
	p.Hash = planHash(p)
	return p, nil
}

// simulationTimeout limits how long the check for a hopeless rollout may delay a release.
const simulationTimeout = time.Second

// planHash returns a hash of what an operator agrees to: the spec, the release that it follows and
// the ops. The placement of tasks may change at any moment and is not part of it.
func planHash(p *api.Plan) string {
	agreed := &api.Plan{
		Stack: p.Stack, BaseRelease: p.BaseRelease, SpecHash: p.SpecHash, BundleHash: p.BundleHash,
		ParamsJson: p.ParamsJson,
	}
	for _, r := range p.Rollouts {
		agreed.Rollouts = append(agreed.Rollouts, &api.PlannedRollout{
			Service: r.Service, Strategy: r.Strategy, Ops: r.Ops, Outcome: r.Outcome,
		})
	}
	return spec.Hash(agreed)
}
