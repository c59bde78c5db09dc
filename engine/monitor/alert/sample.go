package alert

import (
	"errors"
	"fmt"
	"strings"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/state"
)

const (
	maxProbes = 16  // in one call of a function
	maxReason = 400 // bytes
)

// Sample checks an alert of a service once: by its probe, or by its function, which is replayed for each probe as a
// strategy is. A function that fails is bad, so that somebody learns of it. The result has no time; it is nil if this
// engine can't run functions now, or if the service is asleep. ask must not return nil.
func Sample(
	v state.View, svc *api.Service, a *api.AlertSpec, run rollout.Strategy, ask func(rollout.ProbeOf) *api.Sample,
) *api.Sample {
	if state.IsAsleep(svc) {
		return nil
	}
	var serving []string
	for _, t := range v.TasksOf(svc.Id) {
		if state.IsServingReachable(t) {
			serving = append(serving, t.Id)
		}
	}
	if a.When == "" { // it has a probe, and no function
		return ask(rollout.ProbeOf{Probe: a.Check, Service: svc.Id, Tasks: serving})
	}
	// The function is run like the strategy of a rollout. Each call replays the results in the journal, and then
	// returns the next probe that it needs, or its verdict. It gets the serving tasks where a strategy gets its slots.
	begin := &api.Op{Kind: api.OpBegin, Slots: serving, Replicas: int32(v.CountRegular(svc.Id))}
	release := v.FunctionsOf(svc)
	q := rollout.Question{
		Alert: true, Rollout: &api.Rollout{ServiceId: svc.Id, Policy: &api.RolloutPolicy{Strategy: a.When}},
		Journal: []*api.Op{begin}, Bundle: v.Bundle(release.GetBundleHash()), ParamsJson: release.GetParamsJson(),
	}
	for range maxProbes + 1 { // one call for each probe, and one for the verdict
		op, err := run.Next(q)
		switch {
		case errors.Is(err, rollout.ErrUnavailable):
			return nil
		case err != nil:
			return &api.Sample{Reason: firstLine("its function fails: " + err.Error())}
		case op.Kind != api.OpCheck:
			return &api.Sample{Ok: op.Kind == api.OpSucceed, Reason: firstLine(op.Reason)}
		}
		result := ask(rollout.ProbeOf{Probe: op.Probe, Service: svc.Id, Tasks: serving})
		q.Journal = append(q.Journal, &api.Op{
			Kind: op.Kind, Probe: op.Probe, Origin: op.Origin, Ok: result.Ok, Reason: result.Reason,
		})
	}
	return &api.Sample{Reason: fmt.Sprintf("its function runs more than %d probes", maxProbes)}
}

func firstLine(text string) string {
	text, _, _ = strings.Cut(text, "\n")
	return strings.ToValidUTF8(text[:min(len(text), maxReason)], "")
}
