package state

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
)

// order sets the predecessors of each step of a release: a service follows those that it depends
// on or runs near, also through ones that don't change. New services needn't wait for one another,
// as their tasks do so more precisely, unless max_parallel is set.
func order(r *api.Release) {
	steps := map[string]*api.ReleaseStep{}
	for _, s := range r.Steps {
		steps[s.Service] = s
	}
	needs := map[string][]string{}
	for _, s := range r.Spec.Services {
		needs[s.Name] = spec.Needs(s)
	}
	for _, step := range r.Steps {
		seen := map[string]bool{step.Service: true}
		var visit func(name string)
		visit = func(name string) {
			for _, on := range needs[name] {
				if seen[on] {
					continue
				}
				seen[on] = true
				other := steps[on]
				switch {
				case other == nil, SkipsTurn(r, step.Service) && !goesDown(r, other),
					PaceOf(r, on) != "" && other.Action == api.ActionChange: // such as a skipped job
					visit(on)
				case other.Action == api.ActionChange, other.Action == api.ActionScale,
					step.Action == api.ActionCreate && other.Action == api.ActionCreate && r.Spec.MaxParallel == 0:
				default:
					step.After = append(step.After, on)
				}
			}
		}
		visit(step.Service)
		slices.Sort(step.After)
	}
}

// goesDown reports whether a step of a rollback stops its service first. Dependents that started meanwhile might fail.
func goesDown(r *api.Release, step *api.ReleaseStep) bool {
	return step.Action == api.ActionRollout && PaceOf(r, step.Service) != "" &&
		RollbackPolicy(spec.Find(r.Spec.Services, step.Service)).Order == api.OrderStopFirst
}

// provesImages is the command set since which proveImagesFirst applies.
const provesImages = 12

// proveImagesFirst puts the rollouts that stop first after those that get the same new image and start first. If the
// image is broken, the release then fails before it takes a service down. Dependencies take precedence.
func (w *writer) proveImagesFirst(r *api.Release) {
	if w.set < provesImages {
		return
	}
	var stopFirst []*api.ReleaseStep
	startFirst := map[string][]string{} // by image
	for _, step := range r.Steps {
		if step.Action != api.ActionRollout || PaceOf(r, step.Service) != "" {
			continue
		}
		s, old := spec.Find(r.Spec.Services, step.Service), w.Service(spec.ServiceID(r.Stack, step.Service))
		switch image := s.GetTask().GetImage(); {
		case image == "":
		case s.Update.GetOrder() != api.OrderStopFirst:
			if image != old.StableSpec.GetTask().GetImage() {
				startFirst[image] = append(startFirst[image], s.Name)
			}
		case len(s.Update.Before) > 0, !slices.EqualFunc(old.Spec.GetTask().GetHostPorts(), s.Task.HostPorts, samePort):
			// The others may need its migration, or a port that it gives up.
		case image != old.Spec.GetTask().GetImage():
			stopFirst = append(stopFirst, step)
		}
	}
	if len(stopFirst) == 0 || len(startFirst) == 0 {
		return
	}
	followers := map[string][]string{} // by the service that they wait for
	for _, s := range r.Spec.Services {
		for _, on := range slices.Concat(spec.Needs(s), s.Update.GetBefore(), s.Update.GetAfter()) {
			followers[on] = append(followers[on], s.Name)
		}
	}
	for _, step := range stopFirst {
		later := map[string]bool{}
		for next := []string{step.Service}; len(next) > 0; next = next[1:] {
			if !later[next[0]] {
				later[next[0]], next = true, append(next, followers[next[0]]...)
			}
		}
		for _, name := range startFirst[spec.Find(r.Spec.Services, step.Service).Task.Image] {
			if !later[name] {
				step.After, followers[name] = append(step.After, name), append(followers[name], step.Service)
			}
		}
		slices.Sort(step.After)
		step.After = slices.Compact(step.After)
	}
}

func samePort(a, b *api.HostPort) bool { return a.Port == b.Port }

// Startable returns the steps of a release that may start now: those whose predecessors are done,
// no more at once than max_parallel. Services are removed last.
func Startable(r *api.Release) []*api.ReleaseStep {
	if r.Phase != api.PhaseForward || r.Outcome != "" {
		return nil
	}
	under, waiting, failed := 0, 0, false
	open := func(service string) bool {
		s := Step(r, service)
		isGivenUp := s.GetState() == api.StepFailed && PaceOf(r, service) != ""
		return s.GetState() != api.StepDone && !s.GetTolerated() && !isGivenUp
	}
	for _, s := range r.Steps {
		switch {
		case s.State == api.StepDone || s.Tolerated:
		case s.State == api.StepBegun:
			under++
		case s.State == api.StepFailed:
			failed = true
		}
		if s.State != api.StepDone && s.State != api.StepFailed && s.Action != api.ActionRemove {
			waiting++
		}
	}
	if failed && OnFailure(r) != api.OnFailureContinue {
		return nil
	}
	var all []*api.ReleaseStep
	for _, s := range r.Steps {
		switch {
		case s.State != "":
		case s.Action == api.ActionRemove:
			if waiting == 0 && !failed {
				all = append(all, s)
			}
		case r.Spec.MaxParallel > 0 && under+len(all) >= int(r.Spec.MaxParallel) && !SkipsTurn(r, s.Service):
		case !slices.ContainsFunc(s.After, open):
			all = append(all, s)
		}
	}
	return all
}
