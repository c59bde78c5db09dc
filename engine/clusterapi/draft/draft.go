// Package draft builds the next release of a stack, from a playbook or from an operator's change to what the stack
// runs. It validates the release against the cluster and fills in what only the cluster knows, such as the digests of
// secrets and images. It changes nothing: whoever has a Draft, a handler or a loop of the leader, proposes its
// Command. A Builder may be used concurrently; a Draft may not.
//
// playbook.go, amend.go, refresh.go and rollback.go start drafts, and complete.go lists the phases that all of them go
// through.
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
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume/rename"
)

// Draft is a release that is not committed yet. Its exported fields are for reading.
type Draft struct {
	Release  *api.Release
	Base     uint64 // the release that it follows; it is refused if the stack has a newer one by then
	Changes  []*api.Change
	Images   []*api.ResolvedImage // the tags that were resolved for it
	Volumes  []*api.PlannedVolume
	Warnings []string
	Broken   []string // what services of other stacks would lack
	Lockouts []string // the changed passwords that databases may not have; Warnings has them too
	// KeepStopped: a stopped stack stays stopped, as the release changes only a part of it, or has --no-start.
	KeepStopped bool
	// Snapshots are those that a rollback takes the data back to, or could.
	Snapshots []*api.Volume

	// Whoever starts the draft says what kind it is.
	isPlan           bool               // it is never committed, so its builds may lack images
	isRollback       bool               // it returns to specs that the stack had before
	isVoid           bool               // it has found nothing to change, so it is never needed
	hasNewContent    bool               // it brings a playbook, fields or a secret's value, so limits apply
	serviceToResolve string             // an operator's change looks up the images of at most this service
	dataSwitch       *api.ChangeVolumes // for a rollback with --data or a rename with --replace
	refreshPlan      *refreshPlan       // only for a refresh

	// Only the draft of a playbook has these (playbook.go).
	bundle          *api.Bundle
	givenSecrets    []*api.GivenSecret   // fillContent adds the values from encrypted files
	givenBuilds     []*api.BuiltImages   // what the CLI has built and pushed
	refresh         []string             // the services that get the newest image and scripts
	prune           []string             // the files that --prune deletes from volumes, as SERVICE:PATH
	savedPlanHash   string               // if it carries out a plan, the Hash of that plan's draft
	savedPlanImages []*api.ResolvedImage // and the tags that the plan has resolved
	isSavedPlan     bool                 // as opposed to a request that repeats one after a question
	previousCounts  *api.Release         // see declaredCounts
	unreachable     []string             // a message for each service that no node could connect to

	// The phases of complete set the rest, starting with authorize.
	isBlind            bool
	hasConfinedContent bool          // its new content comes from an operator who is limited to some stacks
	volumeNames        *rename.Names // maps between declared and stored names; RenameVolume brings its own
	// checkAgainstCluster:
	plannedBuilds []*api.PlannedBuild
	// fillContent:
	newSecrets     []*api.SecretValue // stored with the release; Rotate or a rollback brings the first
	standIns       []*api.Certificate // stored with the release, for routes that change from cert() to "acme"
	startsStack    bool               // the stack is removed or stopped and starts again, even without changes
	replacesQueued bool               // it is a scale that takes the place of a queued release
	// fillContent, checkContent and settleRollouts:
	risks []*api.Risk
	// settleTasks:
	keptImages []*imageUse // their programs keep what they run
	// settleRollouts:
	unwrittenPaths map[mountPlace]bool // the VOLUMEs at which a change of the mount loses nothing
	silentNodes    []string            // ids of the nodes that haven't answered checkUnwritten in time
	// summarize:
	secretValues [][]byte // that no config in a plan may show
}

// IsNeeded reports whether committing the draft would do anything: change or start the stack, or retry its release.
func (d *Draft) IsNeeded(v state.View) bool {
	if d.isVoid {
		return false
	}
	if len(d.Changes) > 0 || d.dataSwitch != nil {
		return true // it changes the spec or the data
	}
	if d.Base == 0 || d.startsStack {
		return true // it creates or starts the stack
	}
	if d.replacesQueued {
		return true // even if it asks for the present count, since the queued release may have another
	}
	// An unchanged spec still matters if an unconfined operator deploys it over a confined release, if it is a
	// rollback that changes the pace of the one in progress, or if it retries a release that has failed.
	endsConfinement := d.Release.ConfinedTo == "" && v.Release(d.Release.Stack, d.Base).GetConfinedTo() != ""
	return endsConfinement || d.changesPaceUnderway(v) || hasStuckRelease(v, d.Release.Stack)
}

// NeedsRelease reports whether the draft has to be committed.
func (d *Draft) NeedsRelease(v state.View) bool {
	if d.IsNeeded(v) {
		return true
	}
	// The specification stays the same, but deploying it again gives failing services new attempts, extends the stack's
	// ttl, or records the playbook's new file name.
	return d.IsRetry(v) || d.IsRenewal() || d.IsFromOtherFile(v)
}

// isFromPlaybook reports whether the draft deploys a playbook, as opposed to changing what the stack runs.
func (d *Draft) isFromPlaybook() bool { return d.bundle != nil }

// resolvesImagesOf reports whether the draft looks up the digests and VOLUMEs of a service's images.
func (d *Draft) resolvesImagesOf(service string) bool {
	if d.refreshPlan != nil {
		return slices.Contains(d.refreshPlan.services, service)
	}
	return d.isFromPlaybook() || service == d.serviceToResolve
}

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
		Release: d.Release, Bundle: d.bundle, Versions: versions, Secrets: d.newSecrets, BaseRelease: d.Base,
		KeepStopped: d.KeepStopped, Volumes: d.dataSwitch, VolumeNames: d.volumeNames.Row(), StandIns: d.standIns,
	}
}

// differsFromSavedPlan reports whether the draft carries out a plan that has another spec.
func (d *Draft) differsFromSavedPlan() bool {
	return d.savedPlanHash != "" && d.savedPlanHash != d.Hash()
}

// Hash returns a hash of a draft's spec, by which a deployment is compared with its plan. It leaves out the digests of
// all new values of secrets, because a generated one differs from one draft to the next. It also leaves out the last
// good pairs of routes, which a blind plan can't know.
func (d *Draft) Hash() string {
	s := d.Release.Spec
	hasLastGoodPair := slices.ContainsFunc(routesOf(s), func(r *api.RouteSpec) bool { return r.LastGoodPair != nil })
	if len(d.newSecrets) == 0 && !hasLastGoodPair {
		return spec.Hash(s)
	}
	s = proto.CloneOf(s)
	isNew := map[string]bool{}
	for _, secret := range d.newSecrets {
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
			r.LastGoodPair = nil
		}
	}
	return spec.Hash(s)
}
