package eval

import (
	"errors"
	"time"

	"go.starlark.net/starlark"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/builtins"
	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/spec"
)

// roleOf returns what errors call the function of a question.
func roleOf(q rollout.Question) string {
	if q.Scale != nil {
		return "policy"
	}
	return "strategy"
}

// tryPolicies calls each policy of autoscale once, so that a typo shows before the deployment. The load is made up, so
// a failure is only a warning.
func (e *evaluation) tryPolicies() (warnings []Diagnostic) {
	type trial struct{ policy, params string }
	tried := map[trial]bool{}
	for _, svc := range e.run.Spec.GetServices() {
		key := trial{svc.Autoscale.GetPolicy(), svc.Autoscale.GetParamsJson()}
		id, name, _ := cutStrategy(key.policy)
		// There is no module if the service has no policy, or if autoscale(requests = ...) uses the library
		// without loading it.
		if tried[key] || e.modules[id] == nil {
			continue
		}
		tried[key] = true
		if failed, ok := errors.AsType[*Error](e.tryPolicy(svc, id, name)); ok {
			for _, d := range failed.Diagnostics {
				d.Severity = "warning"
				d.Message = "a trial run of the scaling policy failed: " + d.Message
				warnings = append(warnings, d)
			}
		}
	}
	return warnings
}

// trialProbes is after how many probes a trial ends.
const trialProbes = 16

// tryPolicy calls a policy with 1 for each load and each probe.
func (e *evaluation) tryPolicy(svc *api.ServiceSpec, id, name string) error {
	a := svc.Autoscale
	one := []float32{1}
	value := 1.0
	monday := time.Date(2024, time.January, 1, 12, 0, 0, 0, time.UTC)
	q := rollout.Question{
		Rollout: &api.Rollout{ServiceId: spec.ServiceID(e.run.Spec.Name, svc.Name)},
		Journal: []*api.Op{{Kind: api.OpBegin}},
		Scale: &api.ScaleInput{Count: svc.Replicas, Ready: svc.Replicas, Min: a.Min, Max: a.Max, Load: &api.LoadHistory{
			Interval: durationpb.New(api.LoadInterval), Until: timestamppb.New(monday),
			Requests: one, InFlight: one, Queue: one, Cpus: one,
		}},
	}
	replay, err := builtins.NewReplay(q.Rollout, q.Journal)
	if err != nil {
		return err
	}
	replay.Await = func(op *api.Op) []*api.Op {
		if len(q.Journal) > trialProbes {
			return nil
		}
		q.Journal = append(q.Journal, &api.Op{Kind: op.Kind, Probe: op.Probe, Samples: []*api.Sample{{Value: &value}}})
		return q.Journal
	}
	kwargs, err := argumentsOf(&api.RolloutPolicy{Strategy: a.Policy, ParamsJson: a.ParamsJson})
	if err != nil {
		return err
	}
	m := &strategyModule{key: moduleKey{id: id}, e: e, globals: e.modules[id].globals}
	_, err = m.call(&starlark.Thread{Name: name}, q, name, replay, kwargs)
	return err
}
