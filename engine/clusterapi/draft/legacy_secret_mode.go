// Legacy: secret files that were deployed with the default mode from before 75b56ad7.

package draft

import (
	"context"
	"slices"
	"sync"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/prose"
)

// The default mode of secret files has changed from 0o400 to 0o444, and a service that was deployed with the former
// default keeps it. The difficulty is that releases only store the mode, not whether it was a default. Evaluation marks
// that with FileRef.DefaultMode, and this file removes the marks before the release is stored.
//
// So if a running file has 0o400, the deployed playbook is evaluated again. If it gives the file no mode, the service
// has the former default. If it says mode = 0o400 and the new playbook drops that, the file gets the new default.

// formerSecretMode is the mode that earlier versions of orch gave to a secret without one.
const formerSecretMode = 0o400

// secretFile identifies a secret in the tasks of a service.
type secretFile struct{ service, name, path string }

// keepSecretModes gives the secrets without a mode the default that their service was deployed with, as its program may
// refuse a key that others can read. It removes their marks, and returns all files that had one, for applyPlannedModes.
// old is what the stack runs, or nil.
func (b *Builder) keepSecretModes(ctx context.Context, v state.View, old *api.StackSpec, d *Draft) map[secretFile]bool {
	// This may evaluate a playbook, so it only runs if some service has a file with the former mode.
	deployed := sync.OnceValue(func() *api.StackSpec { return b.evaluateDeployed(ctx, v, d) })
	withoutMode := map[secretFile]bool{}
	var affected []string
	for _, svc := range filter(d.Release.Spec.Services, hasDefaultModes) {
		running := taskOf(old, svc.Name)
		// One such file decides for the whole service, including the files that this release adds.
		hasFormerDefault := slices.ContainsFunc(running.GetSecrets(), func(f *api.FileRef) bool {
			return f.Mode == formerSecretMode && wasDeclaredWithoutMode(f, taskOf(deployed(), svc.Name), svc.Task)
		})
		svc.Task = proto.CloneOf(svc.Task) // its files are changed in place
		for _, f := range filesWithDefaultMode(svc) {
			f.DefaultMode = false
			withoutMode[secretFile{svc.Name, f.Name, f.Path}] = true

			newDefault := f.Mode // as evaluation has filled it in
			runsWithNewDefault := sameFile(running, f).GetMode() == newDefault
			if hasFormerDefault && !runsWithNewDefault {
				f.Mode = formerSecretMode
				affected = append(affected, svc.Name)
			}
		}
	}
	if len(affected) > 0 {
		d.warnf(
			"note: the secret files of %s keep the earlier default mode, 0o400. Set mode = 0o444 to make them "+
				"readable for all users in a task, or mode = 0o400 to keep them private in a new stack, too (Compose: "+
				"mode: 0444 or 0400).",
			prose.First(maxNamed, slices.Compact(affected)))
	}
	return withoutMode
}

func hasDefaultModes(svc *api.ServiceSpec) bool { return len(filesWithDefaultMode(svc)) > 0 }

func filesWithDefaultMode(svc *api.ServiceSpec) []*api.FileRef {
	return filter(svc.Task.Secrets, (*api.FileRef).GetDefaultMode)
}

// evaluateDeployed returns what the playbook of the current release declares, with its marks of default modes.
func (b *Builder) evaluateDeployed(ctx context.Context, v state.View, d *Draft) *api.StackSpec {
	r := currentRelease(v, v.Stack(d.Release.Stack))
	if r.BundleHash == d.Release.BundleHash && r.ParamsJson == d.Release.ParamsJson {
		return d.Release.Spec
	}
	stack, _, err := b.Evaluator.Evaluate(ctx, v.Bundle(r.BundleHash), r.ParamsJson)
	if err != nil {
		// Assume that it gave no mode where the new one gives none. That keeps 0o400, so it exposes no secret.
		return d.Release.Spec
	}
	return stack
}

// wasDeclaredWithoutMode reports whether the deployed playbook gives a running secret file no mode. If that playbook
// lacks the file, the next one decides.
func wasDeclaredWithoutMode(f *api.FileRef, deployed, next *api.TaskSpec) bool {
	if same := sameFile(deployed, f); same != nil {
		return same.DefaultMode
	}
	return sameFile(next, f).GetDefaultMode()
}

// sameFile returns the secret file of a task with the path of f, or else with its name, or nil. So a file keeps its
// mode if the playbook moves it, or puts another secret there.
func sameFile(t *api.TaskSpec, f *api.FileRef) (found *api.FileRef) {
	for _, other := range t.GetSecrets() {
		switch {
		case other.ValueOnly:
			continue // it has no file
		case other.Path == f.Path:
			return other
		case other.Name == f.Name:
			found = other
		}
	}
	return found
}

// applyPlannedModes gives the former default to all secrets without a mode if the draft carries out a plan that was
// saved before the upgrade, and would otherwise be stale. A plan only has the hash of its spec, so this tries whether
// the former default gives that hash. keepSecretModes isn't enough, because the plan may add a service.
func (d *Draft) applyPlannedModes(withoutMode map[secretFile]bool) {
	if d.savedPlanHash == "" || len(withoutMode) == 0 {
		return
	}
	giveFormerMode := func(stack *api.StackSpec) {
		for _, svc := range stack.Services {
			for _, f := range svc.Task.Secrets {
				if withoutMode[secretFile{svc.Name, f.Name, f.Path}] {
					f.Mode = formerSecretMode
				}
			}
		}
	}
	trial := &Draft{Release: &api.Release{Spec: proto.CloneOf(d.Release.Spec)}, newSecrets: d.newSecrets}
	giveFormerMode(trial.Release.Spec)
	if trial.Hash() == d.savedPlanHash {
		giveFormerMode(d.Release.Spec)
	}
}
