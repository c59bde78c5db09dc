package release

import (
	"slices"

	"orch/engine/api"
	"orch/engine/control/status"
	"orch/engine/spec"
	"orch/engine/state/phrase"
	"orch/engine/volume/volumesnapshot"
)

// back restores the steps whose successors have been restored.
func (p *plan) back() {
	next := &api.Release{Steps: slices.Clone(p.r.Steps)}
	for i, s := range next.Steps {
		if s.State != api.StepRestoring {
			continue
		}
		state, why := p.restored(s)
		switch {
		case state == "stuck":
			p.out.Outcome, p.out.ReasonPhrase = api.OutcomePaused, phrase.StepFailed(s.Service, why)
			return
		case state != s.State:
			next.Steps[i] = p.put(s, state, why)
			if ro := p.rollout(s); ro.GetKept() {
				next.Steps[i].Kept = true
				next.Steps[i].ReasonPhrase, _ = phrase.SplitKept(phrase.ReasonOf(ro))
			}
		}
	}
	open, needed := false, map[string]bool{} // by steps that are still to be restored
	need := func(s *api.ReleaseStep) {
		for _, on := range s.After {
			needed[on] = needed[on] || s.State != api.StepRestored && s.State != ""
		}
	}
	for _, s := range next.Steps {
		need(s)
	}
	for i, s := range next.Steps {
		if s.State == api.StepRestored {
			continue
		}
		open = true
		if s.State == api.StepRestoring || needed[s.Service] {
			continue
		}
		if name := p.keptFor(next, s); name != "" {
			next.Steps[i] = p.put(s, api.StepRestored, phrase.NeededByKept(name))
			next.Steps[i].Kept = true
		} else {
			next.Steps[i] = p.put(s, api.StepRestoring, nil)
			need(next.Steps[i])
		}
	}
	if !open && len(volumesnapshot.Rewinding(p.view, p.r.Stack)) == 0 {
		p.out.Outcome, p.out.ReasonPhrase = api.OutcomeRolledBack, phrase.ReasonOf(p.r)
		for _, s := range next.Steps {
			if s.Kept {
				p.out.ReasonPhrase = phrase.ServiceKept(s.Service, phrase.ReasonOf(s), p.out.ReasonPhrase)
			}
		}
	}
}

// restored returns whether a step has been undone.
func (p *plan) restored(s *api.ReleaseStep) (state string, why *api.Phrase) {
	svc := p.view.Service(spec.ServiceID(p.r.Stack, s.Service))
	if svc == nil || svc.Removed {
		if svc != nil && len(p.view.TasksOf(svc.Id)) > 0 {
			return api.StepRestoring, nil
		}
		return api.StepRestored, nil
	}
	if s.Action == api.ActionReload && status.Progress(p.view, svc, p.now).State == api.ServiceReloading {
		return api.StepRestoring, nil
	}
	ro := p.view.Rollout(svc.RolloutId)
	if ro == nil || ro.Release != p.r.Number || s.Action != api.ActionRollout {
		return api.StepRestored, nil
	}
	switch ro.Outcome {
	case "":
		return api.StepRestoring, nil
	case api.OutcomePaused, api.OutcomeFailed, api.OutcomeNeedsOperator:
		return "stuck", phrase.ReasonOf(ro)
	default:
		return api.StepRestored, nil
	}
}

// keptFor returns the name of a kept service that needs the one which a step has created, or "".
func (p *plan) keptFor(next *api.Release, s *api.ReleaseStep) string {
	if s.Action != api.ActionCreate {
		return ""
	}
	for _, other := range next.Steps {
		if other.Kept && slices.Contains(spec.Needs(spec.Find(p.r.Spec.Services, other.Service)), s.Service) {
			return other.Service
		}
	}
	return ""
}
