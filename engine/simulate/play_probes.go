package simulate

import (
	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/spec"
)

// playProber is the Prober of a Play. Results are kept by key, as a new leader asks again.
type playProber struct {
	play  *Play
	world *World
	turns map[string]int         // by service
	given map[string]*api.Sample // by key
}

// Probe implements rollout.Prober.
func (a *playProber) Probe(key string, request rollout.ProbeOf) *api.Sample {
	if a.given[key] == nil {
		_, name := spec.SplitServiceID(request.Service)
		a.given[key] = a.sample(name, request)
	}
	return a.given[key]
}

// sample returns the next of the results that the Play has under a name, unless it can measure.
func (a *playProber) sample(name string, request rollout.ProbeOf) *api.Sample {
	if measured := a.play.measured(a.world, request, a.play.Measure); measured != nil {
		return measured
	}
	ok := true
	if all := a.play.Probes[name]; len(all) > 0 {
		ok = all[min(a.turns[name], len(all)-1)]
	}
	a.turns[name]++
	if ok {
		return &api.Sample{Ok: true, Reason: "supposed to be good"}
	}
	return &api.Sample{Reason: rollout.ProbeText(request.Probe) + " is supposed to be bad"}
}
