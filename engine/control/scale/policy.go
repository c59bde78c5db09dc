package scale

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/state"
)

const (
	maxProbes = 8   // in one call of a policy
	maxReason = 400 // bytes
)

// Policy is a function, built in or from a playbook, that says how many replicas a service should have.
type Policy struct {
	Service    string // id
	Spec       *api.AutoscaleSpec
	Bundle     *api.Bundle
	ParamsJSON string // of the playbook; Spec.ParamsJson has the function's own
}

// PolicyOf returns the policy of a service with autoscale.
func PolicyOf(v state.View, svc *api.Service) Policy {
	r := v.FunctionsOf(svc)
	return Policy{svc.Id, svc.Spec.Autoscale, v.Bundle(r.GetBundleHash()), r.GetParamsJson()}
}

// Wish is the result of a policy, as Ask returns it. The zero value stands for a policy that wasn't asked.
type Wish struct {
	Count  int32
	Reason string // the policy's own, or why it failed
	Failed bool
	Values map[string]float64 // of its probes, by ProbeKeys
	// ReadsProbeOrClock means that it may change while the service has no load.
	ReadsProbeOrClock bool
	// KeepsAwake is set if a service that may sleep is to have tasks even without any load.
	KeepsAwake bool
	Probed     []string // ids of the other services that its probes connect to
}

// callPolicy returns a policy's wish for one input, as far as the policy itself tells it. Ask adds what it knows about
// the probes' targets and about sleep.
//
// A policy can't run probes itself. It stops at the first one whose value it lacks, and returns it as OpCheck. Then it
// is run again from the start with that value, and so on, until it returns its count as OpSucceed.
func callPolicy(p Policy, in *api.ScaleInput, run rollout.Strategy, probe func(*api.Probe) *api.Sample) Wish {
	var checks []*api.Op // the probes so far, each with one sample
	for len(checks) <= maxProbes {
		op, err := run.Next(p.question(in, checks))
		switch {
		case err != nil:
			return failure("%v", err)
		case op.Kind == api.OpSucceed:
			readsClock := op.During != "" // the hours that the policy has compared the time with
			return Wish{
				Count: op.Count, Reason: firstLine(op.Reason), Values: probeValues(checks),
				ReadsProbeOrClock: readsClock,
			}
		case op.Kind != api.OpCheck:
			return failure("it returned no count: %s", cmp.Or(op.Reason, op.Kind))
		}
		result := probe(op.Probe)
		if result == nil || result.Value == nil {
			return failure("%s has no value: %s", ProbeKey(op.Probe), cmp.Or(result.GetReason(), "it wasn't run"))
		}
		checks = append(checks, &api.Op{
			Kind: op.Kind, Probe: op.Probe, Origin: op.Origin, Ok: true, Samples: []*api.Sample{result},
		})
	}
	return failure("it runs more than %d probes", maxProbes)
}

// question returns the request for one run of the policy. Policies share their evaluator with the strategies of
// rollouts, so it has a made-up rollout that only names the function, and the finished checks as its journal.
func (p Policy) question(in *api.ScaleInput, checks []*api.Op) rollout.Question {
	return rollout.Question{
		Scale: in, Bundle: p.Bundle, ParamsJson: p.ParamsJSON,
		Journal: append([]*api.Op{{Kind: api.OpBegin}}, checks...),
		Rollout: &api.Rollout{
			ServiceId: p.Service, Policy: &api.RolloutPolicy{Strategy: p.Spec.Policy, ParamsJson: p.Spec.ParamsJson},
		},
	}
}

// probeValues returns the first value of each distinct probe, by ProbeKeys.
func probeValues(checks []*api.Op) map[string]float64 {
	if len(checks) == 0 {
		return nil
	}
	var probes []*api.Probe
	var numbers []float64
	for _, op := range checks {
		if !slices.ContainsFunc(probes, func(p *api.Probe) bool { return IsSameProbe(p, op.Probe) }) {
			probes = append(probes, op.Probe)
			numbers = append(numbers, op.Samples[0].GetValue())
		}
	}
	values := map[string]float64{}
	for i, key := range ProbeKeys(probes) {
		values[key] = numbers[i]
	}
	return values
}

func failure(format string, args ...any) Wish {
	return Wish{Failed: true, Reason: firstLine(fmt.Sprintf(format, args...))}
}

// firstLine shortens a text for display: to one line of at most maxReason bytes, without a partial character.
func firstLine(text string) string {
	text, _, _ = strings.Cut(api.ReadableUrls(text), "\n")
	return strings.ToValidUTF8(text[:min(len(text), maxReason)], "")
}
