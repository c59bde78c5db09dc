package draft

import (
	"context"
	"maps"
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

// keepSecretModes gives the secrets without a mode the default that their service was deployed with, as its program may
// refuse a key that others can read. old is what the stack runs, or nil.
func (b *Builder) keepSecretModes(ctx context.Context, v state.View, old *api.StackSpec, d *Draft) {
	// A plan that was saved before the upgrade has the former default everywhere, and would otherwise be stale.
	if applyPlannedModes(d) {
		return
	}
	// These tasks keep their marks, because withDefaultMode works on copies.
	declared := map[string]*api.TaskSpec{}
	for _, svc := range d.Release.Spec.Services {
		declared[svc.Name] = svc.Task
	}
	// This may evaluate a playbook, so it only runs if some service has a file with the former mode.
	declaredBefore := sync.OnceValue(func() map[string]*api.TaskSpec { return b.tasksAsDeployed(ctx, v, d, declared) })
	var affected []string
	for _, svc := range d.Release.Spec.Services {
		if !slices.ContainsFunc(svc.Task.Secrets, (*api.FileRef).GetDefaultMode) {
			continue
		}
		hasFormerDefault := func(f *api.FileRef) bool {
			return f.Mode == formerSecretMode &&
				wasDeclaredWithoutMode(f, declaredBefore()[svc.Name], declared[svc.Name])
		}
		// This only removes the marks. The copy has the same files as the declared task, in the same order.
		svc.Task = withDefaultMode(svc.Task, modeAsEvaluated)
		running := taskOf(old, svc.Name)
		if !slices.ContainsFunc(running.GetSecrets(), hasFormerDefault) {
			continue
		}
		// The service keeps the former default for all of its files, except those that run with the new one already.
		for i, f := range declared[svc.Name].Secrets {
			runsWithNewDefault := sameFile(running, f).GetMode() == f.Mode // evaluation has filled in the new default
			if f.DefaultMode && !runsWithNewDefault {
				svc.Task.Secrets[i].Mode = formerSecretMode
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
}

// tasksAsDeployed returns the tasks that the playbook of the current release declares, by service, with their marks of
// default modes. declared has the draft's own tasks, which are used wherever the deployed ones are unknown.
func (b *Builder) tasksAsDeployed(
	ctx context.Context, v state.View, d *Draft, declared map[string]*api.TaskSpec,
) map[string]*api.TaskSpec {
	r := currentRelease(v, v.Stack(d.Release.Stack))
	if r.BundleHash == d.Release.BundleHash && r.ParamsJson == d.Release.ParamsJson {
		return declared
	}
	stack, _, err := b.Evaluator.Evaluate(ctx, v.Bundle(r.BundleHash), r.ParamsJson)
	if err != nil {
		return declared // the mode is kept, and the note says how to change it
	}
	tasks := maps.Clone(declared)
	for _, svc := range stack.GetServices() {
		tasks[svc.Name] = svc.Task
	}
	return tasks
}

// wasDeclaredWithoutMode reports whether the deployed playbook gives a running secret file no mode. If that playbook
// lacks the file, the next one decides.
func wasDeclaredWithoutMode(f *api.FileRef, deployed, next *api.TaskSpec) bool {
	if same := sameFile(deployed, f); same != nil {
		return same.DefaultMode
	}
	return sameFile(next, f).GetDefaultMode()
}

// applyPlannedModes gives all secrets the former default if the draft carries out a plan that was made with it, and
// reports whether it did.
func applyPlannedModes(d *Draft) bool {
	if d.savedPlanHash == "" {
		return false
	}
	former := proto.CloneOf(d.Release.Spec)
	for _, svc := range former.Services {
		svc.Task = withDefaultMode(svc.Task, formerSecretMode)
	}
	// A plan only has the hash of its spec, so this tries whether the former default gives that hash.
	planned := &Draft{Release: &api.Release{Spec: former}, newSecrets: d.newSecrets}
	if planned.Hash() != d.savedPlanHash {
		return false
	}
	for i, svc := range d.Release.Spec.Services {
		svc.Task = former.Services[i].Task
	}
	return true
}

// modeAsEvaluated tells withDefaultMode to leave the present default, which the evaluation has filled in.
const modeAsEvaluated = 0

// withDefaultMode returns a copy of an evaluated task as a release stores it, without the marks of default modes.
// Secrets that the playbook gives no mode get mode.
func withDefaultMode(t *api.TaskSpec, mode uint32) *api.TaskSpec {
	t = proto.CloneOf(t)
	for _, f := range t.Secrets {
		if f.DefaultMode && mode != modeAsEvaluated {
			f.Mode = mode
		}
		f.DefaultMode = false
	}
	return t
}

// sameFile returns the secret file of a task with the path of f, or else with its name, or nil.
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
