package draft

import (
	"cmp"
	"context"
	"fmt"
	"maps"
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

// keepSecretModes gives the secrets without a mode the default that their service was deployed with, as its program may
// refuse a key that others can read. old is what the stack runs, or nil.
func (b *Builder) keepSecretModes(ctx context.Context, v state.View, old *api.StackSpec, d *Draft) {
	if applyPlannedModes(d) {
		return
	}
	declared := map[string]*api.TaskSpec{}
	for _, svc := range d.Release.Spec.Services {
		declared[svc.Name] = svc.Task
	}
	// A stored mode doesn't show whether it was a default, so the playbook of the running release has to.
	before := sync.OnceValue(func() map[string]*api.TaskSpec {
		r := current(v, v.Stack(d.Release.Stack))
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
	})
	var kept []string
	for _, svc := range d.Release.Spec.Services {
		if !slices.ContainsFunc(svc.Task.Secrets, (*api.FileRef).GetDefaultMode) {
			continue
		}
		running := taskOf(old, svc.Name)
		hasFormerDefault := slices.ContainsFunc(running.GetSecrets(), func(f *api.FileRef) bool {
			if f.Mode != formerSecretMode {
				return false
			}
			return cmp.Or(sameFile(before()[svc.Name], f), sameFile(declared[svc.Name], f)).GetDefaultMode()
		})
		svc.Task = withDefaultMode(svc.Task, 0)
		for i, f := range declared[svc.Name].Secrets {
			if was := sameFile(running, f); hasFormerDefault && f.DefaultMode && was.GetMode() != f.Mode {
				svc.Task.Secrets[i].Mode, kept = formerSecretMode, append(kept, svc.Name)
			}
		}
	}
	if len(kept) > 0 {
		d.Warnings = append(d.Warnings, fmt.Sprintf(
			"note: the secret files of %s keep the earlier default mode, 0o400. Set mode = 0o444 to make them "+
				"readable for all users in a task, or mode = 0o400 to keep them private in a new stack, too (Compose: "+
				"mode: 0444 or 0400).",
			prose.First(maxNamed, slices.Compact(kept))))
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

// sameFile returns the secret file of a task with the path of f, or else with its name, or nil.
func sameFile(t *api.TaskSpec, f *api.FileRef) (found *api.FileRef) {
	for _, other := range t.GetSecrets() {
		switch {
		case other.ValueOnly:
		case other.Path == f.Path:
			return other
		case other.Name == f.Name:
			found = other
		}
	}
	return found
}

// taskOf returns the task of a stack's service, or nil.
func taskOf(stack *api.StackSpec, service string) *api.TaskSpec {
	return spec.Find(stack.GetServices(), service).GetTask()
}
