// Package draft builds the next release of a stack, from a playbook or from an operator's change to what the stack
// runs. It validates the release against the cluster and fills in what only the cluster knows, such as the digests of
// secrets and images. It changes nothing: whoever has a Draft, a handler or a loop of the leader, proposes its
// Command. A Builder may be used concurrently; a Draft may not.
//
// playbook.go, amend.go and rollback.go start drafts, and complete.go lists the phases that all of them go through.
//
// Besides the terms of engine/DESIGN.md, the code uses these:
//   - The current release is the one that a stack runs or is being updated to, and the stable one is the last that
//     has succeeded. A spec named old is what the stack runs (see Running), and next is the draft's.
//   - A plan is blind if its caller may not deploy the stack. It must reveal no secrets and no files of nodes.
//   - A release is confined if its content comes from an operator who is limited to some stacks.
//   - A program is a service's main program or one of its sidecars, in the form of a service (see spec.Programs).
//   - A row is an api.Volume, which records one copy of a volume or a host's folder on one node.
//   - A slot's key is the end of its name: its number, or its node's name if the service is global.
//   - A project is a Compose project, and a checkout is the copy of its files that an operator deploys from.
//   - VOLUME is the instruction of a Dockerfile. A task's kept paths are the VOLUMEs that orch has given a volume.
package draft

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/security/seal"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume/rename"
)

// Builder makes drafts. Rotate, Scale, RemoveService and the rollbacks need only View and Key.
type Builder struct {
	View      func() state.View
	Key       seal.Key
	Watch     func() Watcher
	Evaluator Evaluator
	Strategy  rollout.Strategy
	Nodes     Nodes
	// Admit refuses a valid spec that the caller in ctx may not deploy, before any node or secret is involved. It
	// returns the holder that the caller is confined to, if any. nil: all are admitted.
	Admit func(ctx context.Context, v state.View, next *api.StackSpec) (holder string, err error)
	// MayFindNetwork reports whether the caller in ctx may join another stack's network by its name under Compose. nil:
	// all may.
	MayFindNetwork func(ctx context.Context, v state.View, n *api.Network) bool
}

// Nodes sends queries to nodes.
type Nodes interface {
	Ask(ctx context.Context, node string, query *api.Ask) (*api.Answer, error)
	// AwaitConnected waits until a node is connected, and reports whether it is before ctx ends.
	AwaitConnected(ctx context.Context, node string) bool
}

// Watcher reports changes of the state.
type Watcher interface {
	Wake() <-chan struct{}
	Take() (changes []state.Change, all bool)
	Stop()
}

// Mistake is an error in a playbook, as opposed to a failure of the engine.
type Mistake interface {
	error
	Mistake()
}

// Evaluator turns a bundle into a spec and its warnings, in another process. An error that is not a Mistake is this
// engine's: another engine may succeed.
type Evaluator interface {
	Evaluate(ctx context.Context, b *api.Bundle, paramsJSON string) (*api.StackSpec, []string, error)
}

// Draft is a release that is not committed yet. Its exported fields are for reading.
type Draft struct {
	Release  *api.Release
	Base     uint64 // the release that it follows; it is refused if the stack has a newer one by then
	Changes  []*api.Change
	Images   []*api.ResolvedImage // the tags that were resolved for it
	Volumes  []*api.PlannedVolume
	Warnings []string
	Broken   []string // what services of other stacks would lack
	// KeepStopped: a stopped stack stays stopped, as the release changes only a part of it, or has --no-start.
	KeepStopped bool
	// Snapshots are those that a rollback takes the data back to, or could.
	Snapshots []*api.Volume

	// dataSwitch gives volumes other data, in a rollback with --data or a rename with --replace. nil: the data stays.
	dataSwitch *api.ChangeVolumes
	names      *rename.Names // maps between the declared and the stored names of volumes

	bundle  *api.Bundle         // the playbook; nil if the draft is an operator's change
	secrets []*api.SecretValue  // the new values, which are stored with the release
	given   []*api.GivenSecret  // the values that came with the playbook
	built   []*api.BuiltImages  // the images that came with the playbook
	builds  []*api.PlannedBuild // what a plan shows about those images
	counted *api.Release        // the replica counts of the previous playbook; see declaredCounts
	private *spec.Private       // the configs whose content plans don't show
	// unwritten has the VOLUMEs at which a change of the mount loses nothing.
	unwritten map[mountPlace]bool
	// onlyPlan: it is never committed, so its builds may lack images.
	onlyPlan bool
	// blind: its caller may not deploy the stack, so nothing in it may depend on the value of a secret, whether that is
	// stored, given or in an encrypted file. Otherwise the caller could test guesses.
	blind bool
	// unreachable has a message for each service that no node could connect to. They are among the warnings, too.
	unreachable []string
	// resolvesTags reports whether to resolve the tag of a service's image to a digest; nil: none.
	resolvesTags func(service string) bool
	refresh      []string             // the services that get the newest image and scripts
	prune        []string             // the files that --prune deletes from volumes, as SERVICE:PATH
	keptTags     []*tag               // not resolved, as their services keep their images
	planned      []*api.ResolvedImage // the tags that were resolved in the plan that is carried out
	plannedHash  string               // of the spec, in that plan; empty: there is none
	// newContent: it brings a playbook, fields or a secret's value, so limits apply. Scaling and rollbacks don't.
	newContent bool
	// hasConfinedContent: that new content comes from an operator who is limited to some stacks.
	hasConfinedContent bool
	// revive: the stack is removed or stopped and starts again, even without changes.
	revive bool
	// isRollback: it returns to specs that the stack had before.
	isRollback bool
}

// IsNeeded reports whether committing the draft would do anything: change or start the stack, or retry its release.
func (d *Draft) IsNeeded(v state.View) bool {
	if len(d.Changes) > 0 || d.dataSwitch != nil {
		return true // it changes the spec or the data
	}
	if d.Base == 0 || d.revive {
		return true // it creates or starts the stack
	}
	// An unchanged spec still matters if an unconfined operator deploys it over a confined release, if it is a
	// rollback that changes the pace of the one in progress, or if it retries a release that has failed.
	endsConfinement := d.Release.ConfinedTo == "" && v.Release(d.Release.Stack, d.Base).GetConfinedTo() != ""
	return endsConfinement || d.overtakes(v) || isStuck(v, d.Release.Stack)
}

// isFromPlaybook reports whether the draft deploys a playbook, as opposed to changing what the stack runs.
func (d *Draft) isFromPlaybook() bool { return d.bundle != nil }

func (d *Draft) warn(warnings ...string) { d.Warnings = append(d.Warnings, warnings...) }

func (d *Draft) warnf(format string, args ...any) { d.warn(fmt.Sprintf(format, args...)) }

// Command returns the command that commits the draft in the name of an operator. It has no time yet.
func (d *Draft) Command(by string) *api.Command {
	d.Release.By = by
	return &api.Command{Kind: &api.Command_PutRelease{PutRelease: d.put()}}
}

// AuditEntry returns what the audit log says about a release, without who made it.
func AuditEntry(p *api.PutRelease) *api.AuditEntry {
	return &api.AuditEntry{
		Did: phrase.Cause(p.Release), About: "stack " + p.Release.Stack,
		Detail: fmt.Sprintf("release %d", p.BaseRelease+1), SpecHash: spec.Hash(p.Release.Spec),
	}
}

// put returns the command that commits a draft.
func (d *Draft) put() *api.PutRelease {
	versions := map[string]string{}
	for _, svc := range d.Release.Spec.Services {
		versions[svc.Name] = spec.Version(svc.Task)
	}
	return &api.PutRelease{
		Release: d.Release, Bundle: d.bundle, Versions: versions, Secrets: d.secrets, BaseRelease: d.Base,
		KeepStopped: d.KeepStopped, Volumes: d.dataSwitch, VolumeNames: d.names.Row(),
	}
}

// Hash returns a hash of a draft's spec, by which a deployment is compared with its plan. It leaves out the digests of
// all new values of secrets, because a generated one differs from one draft to the next.
func (d *Draft) Hash() string {
	s := d.Release.Spec
	if len(d.secrets) == 0 {
		return spec.Hash(s)
	}
	s = proto.CloneOf(s)
	isNew := map[string]bool{}
	for _, secret := range d.secrets {
		isNew[secret.Name] = true
	}
	for _, secret := range s.Secrets {
		if isNew[secret.Name] {
			secret.Digest = ""
		}
	}
	for _, svc := range s.Services {
		for _, ref := range svc.Task.Secrets {
			if isNew[ref.Name] {
				ref.Digest = ""
			}
		}
		for _, r := range svc.Routes {
			maps.DeleteFunc(r.Digests, func(name, _ string) bool { return isNew[name] })
		}
	}
	return spec.Hash(s)
}

// isStuck reports whether the newest release of a stack failed or is halted, so that the same release
// is a retry.
func isStuck(v state.View, stack string) bool {
	r := v.Release(stack, v.Stack(stack).GetRelease())
	if o := r.GetOutcome(); o != "" {
		return o != api.OutcomeSucceeded
	}
	return slices.ContainsFunc(v.ServicesOf(stack), func(svc *api.Service) bool {
		return state.Halted(v.Rollout(svc.RolloutId))
	})
}
