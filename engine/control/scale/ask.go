package scale

import (
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/spec"
)

// A policy is asked up to two questions: how many tasks it wants for the measured load, and how many it would want
// without tasks and load. An answer above 0 to the second keeps a service awake or wakes it. For example, a worker
// whose policy probes a full queue stays awake although it gets no requests.

// cpuFloor is the start of the reason that the library's by_cpu gives when it returns 1 without any load. That task is
// only meant for services that nothing could wake, so it keeps none awake. The text has to be compared, because each
// release keeps its own copy of the library, and older copies mark this case in no other way.
const cpuFloor = "0 CPUs at "

// Ask returns the wish of a policy. For a service that may sleep, it also asks what the policy would wish for if the
// service were asleep. That one question both keeps the service awake and wakes it, so the two can't alternate.
func Ask(p Policy, sit Situation, in *api.ScaleInput, run rollout.Strategy, probe func(*api.Probe) *api.Sample) Wish {
	a := asker{policy: p, sit: sit, run: run, probe: probe}
	w := a.wish(in)
	w.Probed = a.probed
	return w
}

// asker is the working set of one call of Ask.
type asker struct {
	policy Policy
	sit    Situation
	run    rollout.Strategy
	probe  func(*api.Probe) *api.Sample

	probed             []string // see Wish.Probed
	endedAtFailedProbe bool     // the last probe had no value, which has ended its call of the policy
}

// loadKind says what load a call of a policy is shown.
type loadKind int

const (
	measuredLoad loadKind = iota
	noLoad
)

func (a *asker) wish(in *api.ScaleInput) Wish {
	if a.sit.IsAsleep() {
		return a.withoutLoad(in)
	}
	w := a.call(in, measuredLoad)
	// The policy by_requests only looks at requests, so it wants no task without them.
	mayKeepAwake := a.sit.CanSleep() && a.sit.Spec.Policy != spec.ByRequests
	if w.Failed || !mayKeepAwake {
		return w
	}
	hasRequests := api.MeanLoad(in.Load.Requests, api.LoadInterval) != 0
	if hasRequests && !w.ReadsProbeOrClock {
		return w // the requests keep the service awake, and the policy has seen nothing else
	}
	idle := a.withoutLoad(in)
	if idle.Failed {
		// The policy can't say what it wants without load, so its ordinary wish has to do.
		w.KeepsAwake = w.ReadsProbeOrClock && w.Count > 0
	} else {
		w.KeepsAwake = idle.KeepsAwake
	}
	return w
}

// withoutLoad returns the wish for a service that has neither tasks nor load. A count that depends on neither a probe
// nor the clock, as in max(2, ...), only applies while the service is awake: otherwise it could never sleep.
func (a *asker) withoutLoad(current *api.ScaleInput) Wish {
	none := []float32{0}
	in := &api.ScaleInput{Min: current.Min, Max: current.Max, Load: &api.LoadHistory{
		Interval: current.Load.Interval, Until: current.Load.Until,
		Requests: none, InFlight: none, Queue: none, Cpus: none,
	}}
	w := a.call(in, noLoad)
	// A policy that fails although its probes work may have divided by the count, so it gets another try with one task.
	if w.Failed && !a.endedAtFailedProbe {
		in.Count, in.Ready = 1, 1
		w = a.call(in, noLoad)
	}
	if w.Failed {
		return w
	}
	isCPUFloor := w.Count == 1 && strings.HasPrefix(w.Reason, cpuFloor)
	if !w.ReadsProbeOrClock || isCPUFloor {
		w.Count, w.Reason = 0, ""
	}
	w.KeepsAwake = w.Count > 0
	return w
}

// call runs the policy once, and notes what it has probed.
func (a *asker) call(in *api.ScaleInput, load loadKind) Wish {
	hasExternalProbe := false
	w := callPolicy(a.policy, in, a.run, func(p *api.Probe) *api.Sample {
		if a.isKnownToBeZero(p, load) {
			return &api.Sample{Ok: true, Value: new(float64)}
		}
		if p.Type != api.ProbeTraffic { // the service's own traffic is part of its load
			hasExternalProbe = true
		}
		return a.runProbe(p)
	})
	// callPolicy only knows whether a policy that has succeeded has read the clock.
	w.ReadsProbeOrClock = w.ReadsProbeOrClock || hasExternalProbe
	return w
}

// isKnownToBeZero reports whether a probe counts as 0 without being run: there is no traffic to measure, or no task to
// ask.
func (a *asker) isKnownToBeZero(p *api.Probe, load loadKind) bool {
	if p.Type == api.ProbeTraffic && load == noLoad {
		return true
	}
	return a.sit.IsAsleep() && NeedsOwnTask(a.policy.Service, p)
}

// runProbe runs a probe, and notes the other services that it connects to.
func (a *asker) runProbe(p *api.Probe) *api.Sample {
	for _, id := range targets(a.policy.Service, p) {
		if id != a.policy.Service && !slices.Contains(a.probed, id) {
			a.probed = append(a.probed, id)
		}
	}
	sample := a.probe(p)
	a.endedAtFailedProbe = sample == nil || sample.Value == nil
	return sample
}
