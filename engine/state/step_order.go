package state

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
)

// The order of a release's steps. Each step lists in After the services whose steps it waits for. orderSteps fills
// these lists when the release begins, and Startable reads them as it proceeds.
//
// For example, web depends on api, and api on db. A release that changes web and db has no step for api, so web waits
// directly for db.

// orderSteps sets the predecessors of each step of a release: a service follows those that it depends on or runs near,
// also through services that don't change.
func (w *writer) orderSteps(r *api.Release) {
	graph := stepGraph{release: r, steps: map[string]*api.ReleaseStep{}, needs: map[string][]string{}}
	for _, step := range r.Steps {
		graph.steps[step.Service] = step
	}
	for _, s := range r.Spec.Services {
		graph.needs[s.Name] = spec.Needs(s)
	}
	for _, step := range r.Steps {
		graph.addPredecessors(step, step.Service, map[string]bool{step.Service: true})
		slices.Sort(step.After)
	}
	if w.set >= provesImages {
		w.proveImagesFirst(r)
	}
}

// stepGraph has the steps and the dependencies of a release, by the names of their services.
type stepGraph struct {
	release *api.Release
	steps   map[string]*api.ReleaseStep
	needs   map[string][]string
}

// addPredecessors makes a step wait for the dependencies of a service, except for those that it has seen.
func (g stepGraph) addPredecessors(step *api.ReleaseStep, service string, seen map[string]bool) {
	for _, name := range g.needs[service] {
		if seen[name] {
			continue
		}
		seen[name] = true
		dependency := g.steps[name]
		if g.looksPast(step, dependency) {
			g.addPredecessors(step, name, seen)
		} else if g.waitsFor(step, dependency) {
			step.After = append(step.After, name)
		}
	}
}

// looksPast reports whether a step ignores a dependency, and considers what that one depends on instead.
func (g stepGraph) looksPast(step, dependency *api.ReleaseStep) bool {
	if dependency == nil {
		return true // the release doesn't change that service
	}
	if SkipsTurn(g.release, step.Service) && !goesDownInRollback(g.release, dependency) {
		// An urgent rollback, such as one with --now, only waits for a dependency that is about to be unavailable.
		return true
	}
	// A service may depend on its database only through a migration that a rollback skips. It must still not start
	// while the database is going back. rollBackJob gives a skipped job the action ActionChange.
	return isRollbackOf(g.release, dependency.Service) && dependency.Action == api.ActionChange
}

// waitsFor reports whether a step may only begin once the step of a dependency is done.
func (g stepGraph) waitsFor(step, dependency *api.ReleaseStep) bool {
	if dependency.Action == api.ActionChange || dependency.Action == api.ActionScale {
		return false // it replaces no task
	}
	if step.Action == api.ActionCreate && dependency.Action == api.ActionCreate {
		// The tasks of a new service wait for their dependencies themselves. But with max_parallel, waiting steps could
		// use up the limit, and the dependency would never begin.
		return g.release.Spec.MaxParallel != 0
	}
	return true
}

// goesDownInRollback reports whether a step of a rollback stops its service first. Dependents that started meanwhile
// might fail.
func goesDownInRollback(r *api.Release, step *api.ReleaseStep) bool {
	return step.Action == api.ActionRollout && isRollbackOf(r, step.Service) &&
		RollbackPolicy(spec.Find(r.Spec.Services, step.Service)).Order == api.OrderStopFirst
}

// Startable returns the steps of a release that may start now: those whose predecessors are done,
// no more at once than max_parallel. Services are removed last.
func Startable(r *api.Release) []*api.ReleaseStep {
	if r.Phase != api.PhaseForward || r.Outcome != "" {
		return nil
	}
	counts := countSteps(r)
	if counts.failed > 0 && OnFailure(r) != api.OnFailureContinue {
		return nil
	}
	isBlocking := func(service string) bool { return blocksFollowers(r, service) }
	var startable []*api.ReleaseStep
	for _, step := range r.Steps {
		if step.State != stepPending {
			continue
		}
		if step.Action == api.ActionRemove {
			// A service is only removed once the others work: one that stays on its old version may still need it.
			if counts.unfinished == 0 && counts.failed == 0 {
				startable = append(startable, step)
			}
			continue
		}
		isAtLimit := r.Spec.MaxParallel > 0 && counts.running+len(startable) >= int(r.Spec.MaxParallel)
		if isAtLimit && !SkipsTurn(r, step.Service) {
			continue
		}
		if !slices.ContainsFunc(step.After, isBlocking) {
			startable = append(startable, step)
		}
	}
	return startable
}

// stepCounts is the progress of a release.
type stepCounts struct {
	running    int // count against max_parallel
	failed     int // without tolerated failures, after which the release goes on
	unfinished int // pending or running steps that removals wait for; removals don't wait for each other
}

func countSteps(r *api.Release) stepCounts {
	var counts stepCounts
	for _, step := range r.Steps {
		if step.State == api.StepBegun {
			counts.running++
		}
		if step.State == api.StepFailed && !step.Tolerated {
			counts.failed++
		}
		hasEnded := step.State == api.StepDone || step.State == api.StepFailed
		if !hasEnded && step.Action != api.ActionRemove {
			counts.unfinished++
		}
	}
	return counts
}

// blocksFollowers reports whether the steps that come after a service's step still have to wait.
func blocksFollowers(r *api.Release, service string) bool {
	step := Step(r, service)
	if step.GetState() == api.StepDone || step.GetTolerated() {
		return false
	}
	// An operator's rollback continues past a service that can't go back.
	isGivenUp := step.GetState() == api.StepFailed && isRollbackOf(r, service)
	return !isGivenUp
}
