// Package draft builds the next release of a stack, from a playbook or from an operator's change to what the stack
// runs. It validates the release against the cluster and fills in what only the cluster knows, such as the digests of
// secrets and images. It changes nothing: whoever has a Draft, a handler or a loop of the leader, proposes its
// Command. A Builder may be used concurrently; a Draft may not.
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
	// Connected waits until a node is connected, and reports whether it is before ctx ends.
	Connected(ctx context.Context, node string) bool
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

// Evaluator turns a bundle into a spec, in another process. An error that is not a Mistake is this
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

	switched *api.ChangeVolumes // makes Snapshots the data of their volumes; nil: the data stays
	names    *rename.Names

	bundle  *api.Bundle
	secrets []*api.SecretValue
	given   []*api.GivenSecret // with the playbook
	built   []*api.BuiltImages // likewise
	builds  []*api.PlannedBuild
	counted *api.Release // see declaredCounts
	private *spec.Private
	// unwritten has the VOLUMEs at which a change of the mount loses nothing.
	unwritten map[mountPlace]bool
	// onlyPlan: it is never committed, so its builds may lack images.
	onlyPlan bool
	// blind: its caller may not deploy the stack, so nothing in it may depend on the value of a secret, whether that is
	// stored, given or in an encrypted file. Otherwise the caller could test guesses.
	blind bool
	// unreachable has a message for each service that no node could connect to. They are among the warnings, too.
	unreachable []string
	// pins reports whether to resolve the tag of a service's image to a digest; nil: none.
	pins        func(service string) bool
	refresh     []string             // the services that get the newest image and scripts
	prune       []string             // as in api.ApplyRequest
	kept        []*tag               // not resolved, as their services keep their images
	planned     []*api.ResolvedImage // the tags that were resolved in the plan that is carried out
	plannedHash string               // of the spec, in that plan; empty: there is none
	// newContent: it brings a playbook, fields or a secret's value, so limits apply. Scaling and rollbacks don't.
	newContent bool
	// revive: the stack is removed or stopped and starts again, even without changes.
	revive bool
	// isRollback: it returns to specs that the stack had before.
	isRollback bool
}

// IsNeeded reports whether committing the draft would do anything: change or start the stack, or retry its release.
func (d *Draft) IsNeeded(v state.View) bool {
	isFreed := d.Release.ConfinedTo == "" && v.Release(d.Release.Stack, d.Base).GetConfinedTo() != ""
	return len(d.Changes) > 0 || d.Base == 0 || d.revive || isFreed || d.switched != nil || d.overtakes(v) ||
		stuck(v, d.Release.Stack)
}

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
		KeepStopped: d.KeepStopped, Volumes: d.switched, VolumeNames: d.names.Row(),
	}
}

// Hash returns a hash of a draft's spec. It leaves out the digests of newly generated secrets,
// which differ from one evaluation to the next.
func (d *Draft) Hash() string {
	s := d.Release.Spec
	if len(d.secrets) == 0 {
		return spec.Hash(s)
	}
	s = proto.CloneOf(s)
	fresh := map[string]bool{}
	for _, x := range d.secrets {
		fresh[x.Name] = true
	}
	for _, x := range s.Secrets {
		if fresh[x.Name] {
			x.Digest = ""
		}
	}
	for _, svc := range s.Services {
		for _, ref := range svc.Task.Secrets {
			if fresh[ref.Name] {
				ref.Digest = ""
			}
		}
		for _, r := range svc.Routes {
			maps.DeleteFunc(r.Digests, func(name, _ string) bool { return fresh[name] })
		}
	}
	return spec.Hash(s)
}

// stuck reports whether the newest release of a stack failed or is halted, so that the same release
// is a retry.
func stuck(v state.View, stack string) bool {
	r := v.Release(stack, v.Stack(stack).GetRelease())
	if o := r.GetOutcome(); o != "" {
		return o != api.OutcomeSucceeded
	}
	return slices.ContainsFunc(v.ServicesOf(stack), func(svc *api.Service) bool {
		return state.Halted(v.Rollout(svc.RolloutId))
	})
}
