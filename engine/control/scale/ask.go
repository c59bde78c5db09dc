package scale

import (
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/spec"
)

// cpuFloor starts the reason with which by_cpu returns 1 without any load. That task is only meant for services that
// nothing could wake. Releases keep their copy of the library, so the reason is the only mark that all copies have.
const cpuFloor = "0 CPUs at "

// Ask returns the wish of a policy. For a service that may sleep, it also asks what the policy would wish for if the
// service were asleep. That one question both keeps the service awake and wakes it, so the two can't alternate.
func Ask(p Policy, at Situation, in *api.ScaleInput, run rollout.Strategy, probe func(*api.Probe) *api.Sample) Wish {
	a := asker{policy: p, at: at, run: run, probe: probe}
	w := a.wish(in)
	w.Probed = a.probed
	return w
}

// asker is the working set of one call of Ask.
type asker struct {
	policy Policy
	at     Situation
	run    rollout.Strategy
	probe  func(*api.Probe) *api.Sample

	probed     []string
	lacksValue bool // a probe has failed
}

func (a *asker) wish(in *api.ScaleInput) Wish {
	if a.at.IsAsleep() {
		return a.withoutLoad(in)
	}
	w := a.call(in, false)
	switch {
	case !a.at.Sleeps() || a.at.Spec.Policy == spec.ByRequests || w.Failed:
	case w.IsExternal || api.MeanLoad(in.Load.Requests, api.LoadInterval) == 0:
		idle := a.withoutLoad(in)
		w.IsDemand = idle.IsDemand || idle.Failed && w.IsExternal && w.Count > 0
	}
	return w
}

// withoutLoad returns the wish for a service that has neither tasks nor load. A count that depends on neither a probe
// nor the clock, as in max(2, ...), only applies while the service is awake: otherwise it could never sleep.
func (a *asker) withoutLoad(now *api.ScaleInput) Wish {
	none := []float32{0}
	in := &api.ScaleInput{Min: now.Min, Max: now.Max, Load: &api.LoadHistory{
		Interval: now.Load.Interval, Until: now.Load.Until, Requests: none, InFlight: none, Queue: none, Cpus: none,
	}}
	w := a.call(in, true)
	if w.Failed && !a.lacksValue { // it may divide by its count
		in.Count, in.Ready = 1, 1
		w = a.call(in, true)
	}
	if !w.Failed && (!w.IsExternal || w.Count == 1 && strings.HasPrefix(w.Reason, cpuFloor)) {
		w.Count, w.Reason = 0, ""
	}
	w.IsDemand = w.Count > 0
	return w
}

// call runs the policy once, and notes what it has probed. isIdle says that the service has no traffic.
func (a *asker) call(in *api.ScaleInput, isIdle bool) Wish {
	service, hasProbed := a.policy.Service, false
	w := call(a.policy, in, a.run, func(p *api.Probe) *api.Sample {
		isTraffic := p.Type == api.ProbeTraffic
		if isTraffic && isIdle || a.at.IsAsleep() && NeedsOwnTask(service, p) {
			return &api.Sample{Ok: true, Value: new(float64)}
		}
		for _, id := range targets(service, p) {
			if id != service && !slices.Contains(a.probed, id) {
				a.probed = append(a.probed, id)
			}
		}
		s := a.probe(p)
		hasProbed, a.lacksValue = hasProbed || !isTraffic, s == nil || s.Value == nil
		return s
	})
	w.IsExternal = w.IsExternal || hasProbed
	return w
}
