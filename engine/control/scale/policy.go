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

// Policy is a function that wishes for a count.
type Policy struct {
	Service    string // id
	Spec       *api.AutoscaleSpec
	Bundle     *api.Bundle
	ParamsJSON string // with which the bundle was evaluated
}

// PolicyOf returns the policy of a service with autoscale.
func PolicyOf(v state.View, svc *api.Service) Policy {
	r := v.FunctionsOf(svc)
	return Policy{svc.Id, svc.Spec.Autoscale, v.Bundle(r.GetBundleHash()), r.GetParamsJson()}
}

// Wish is the result of a policy. The zero value stands for a policy that wasn't asked.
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

// callPolicy runs a policy once. Like an alert's function, it is replayed for each probe whose value it needs.
func callPolicy(p Policy, in *api.ScaleInput, run rollout.Strategy, probe func(*api.Probe) *api.Sample) Wish {
	// Policies run in the same way as the strategies of rollouts, so the question has a made-up rollout that only names
	// the function. The answer is the op "check" if the policy needs a probe's value, and "succeed" with the count.
	q := rollout.Question{
		Scale: in, Bundle: p.Bundle, ParamsJson: p.ParamsJSON, Journal: []*api.Op{{Kind: api.OpBegin}},
		Rollout: &api.Rollout{
			ServiceId: p.Service, Policy: &api.RolloutPolicy{Strategy: p.Spec.Policy, ParamsJson: p.Spec.ParamsJson},
		},
	}
	for range maxProbes + 1 { // the last call returns the count
		op, err := run.Next(q)
		switch {
		case err != nil:
			return failure("%v", err)
		case op.Kind == api.OpSucceed:
			// All ops after the journal's OpBegin are probes.
			return Wish{
				Count: op.Count, Reason: firstLine(op.Reason), Values: probeValues(q.Journal[1:]),
				ReadsProbeOrClock: op.During != "", // it is set if the policy has looked at the clock
			}
		case op.Kind != api.OpCheck:
			return failure("it returned no count: %s", cmp.Or(op.Reason, op.Kind))
		}
		result := probe(op.Probe)
		if result == nil || result.Value == nil {
			return failure("%s has no value: %s", ProbeKey(op.Probe), cmp.Or(result.GetReason(), "it wasn't run"))
		}
		q.Journal = append(q.Journal, &api.Op{
			Kind: op.Kind, Probe: op.Probe, Origin: op.Origin, Ok: true, Samples: []*api.Sample{result},
		})
	}
	return failure("it runs more than %d probes", maxProbes)
}

// probeValues returns the values of the probes in a journal, by their keys.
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

func firstLine(text string) string {
	text, _, _ = strings.Cut(api.ReadableUrls(text), "\n")
	return strings.ToValidUTF8(text[:min(len(text), maxReason)], "")
}
