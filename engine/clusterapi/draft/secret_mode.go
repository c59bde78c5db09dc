package draft

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/prose"
)

// formerSecretMode is the mode that earlier versions of orch gave to a secret without one.
const formerSecretMode = 0o400

// keepSecretModes keeps the change of the default mode of secrets from replacing tasks. The mode is part of a version,
// so a service that runs with the former default keeps it until something else gives it a new version. old is what the
// stack runs, or nil.
func (b *Builder) keepSecretModes(ctx context.Context, v state.View, old *api.StackSpec, d *Draft) {
	if applyPlannedModes(d) {
		return
	}
	st := v.Stack(d.Release.Stack)
	// A stored mode doesn't show whether it was a default, so the playbook of the running release has to.
	before := sync.OnceValue(func() *api.StackSpec {
		r := current(v, st)
		if r.BundleHash == d.Release.BundleHash && r.ParamsJson == d.Release.ParamsJson {
			return nil
		}
		stack, _, err := b.Evaluator.Evaluate(ctx, v.Bundle(r.BundleHash), r.ParamsJson)
		if err != nil {
			return nil // the mode is kept, and the warning says how to change it
		}
		return stack
	})
	var kept []string
	for _, svc := range d.Release.Spec.Services {
		if !slices.ContainsFunc(svc.Task.Secrets, (*api.FileRef).GetDefaultMode) {
			continue
		}
		declared, running := svc.Task, taskOf(old, svc.Name)
		svc.Task = withDefaultMode(declared, 0)
		// A stopped service has no tasks to replace, but a new version would run a job again.
		if running == nil || st.Stopped && svc.Mode != api.ModeJob {
			continue
		}
		former := withDefaultMode(declared, formerSecretMode)
		if spec.Version(former) == spec.Version(running) && !dropsMode(taskOf(before(), svc.Name), declared) {
			svc.Task, kept = former, append(kept, svc.Name)
		}
	}
	if len(kept) > 0 {
		d.Warnings = append(d.Warnings, fmt.Sprintf(
			"note: the secret files of %s keep the earlier default mode, 0o400, until the service is next updated. "+
				"Set mode = 0o444 to make them readable for all users in its tasks now, or mode = 0o400 to keep them "+
				"private.", prose.First(maxNamed, kept)))
	}
}

// applyPlannedModes gives all secrets the former default if the draft carries out a plan that was made with it, and
// reports whether it did.
func applyPlannedModes(d *Draft) bool {
	if d.plannedHash == "" {
		return false
	}
	former := proto.CloneOf(d.Release.Spec)
	for _, svc := range former.Services {
		svc.Task = withDefaultMode(svc.Task, formerSecretMode)
	}
	if planned := (&Draft{Release: &api.Release{Spec: former}, secrets: d.secrets}); planned.Hash() != d.plannedHash {
		return false
	}
	for i, svc := range d.Release.Spec.Services {
		svc.Task = former.Services[i].Task
	}
	return true
}

// withDefaultMode returns an evaluated task as a release stores it. Secrets that the playbook gives no mode get mode,
// unless that is 0.
func withDefaultMode(t *api.TaskSpec, mode uint32) *api.TaskSpec {
	t = proto.CloneOf(t)
	for _, f := range t.Secrets {
		if f.DefaultMode {
			f.Mode, f.DefaultMode = cmp.Or(mode, f.Mode), false
		}
	}
	return t
}

// dropsMode reports whether a secret that has an explicit mode in one evaluated task has none in the next.
func dropsMode(before, next *api.TaskSpec) bool {
	return slices.ContainsFunc(before.GetSecrets(), func(was *api.FileRef) bool {
		return !was.DefaultMode && slices.ContainsFunc(next.Secrets, func(is *api.FileRef) bool {
			return is.DefaultMode && is.Path == was.Path
		})
	})
}

// taskOf returns the task of a stack's service, or nil.
func taskOf(stack *api.StackSpec, service string) *api.TaskSpec {
	return spec.Find(stack.GetServices(), service).GetTask()
}
