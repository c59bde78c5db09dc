package simulate

import (
	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/spec"
)

// playProber answers the probes of a Play. It remembers each answer under the request's key, because a new leader
// repeats the request, and must not use up the next result in Play.Probes.
type playProber struct {
	play    *Play
	world   *World
	meters  meters
	used    map[string]int         // how many results of Play.Probes were returned, by their name there
	answers map[string]*api.Sample // by key
}

func newPlayProber(p *Play, w *World, all meters) *playProber {
	return &playProber{play: p, world: w, meters: all, used: map[string]int{}, answers: map[string]*api.Sample{}}
}

// Probe implements rollout.Prober.
func (a *playProber) Probe(key string, request rollout.ProbeOf) *api.Sample {
	if a.answers[key] == nil {
		_, name := spec.SplitServiceID(request.Service)
		a.answers[key] = a.nextSample(name, request)
	}
	return a.answers[key]
}

// nextSample answers a probe of traffic from the simulated load, if there is one. Otherwise it returns the next result
// in Play.Probes[name], where name is "SERVICE" or "SERVICE:ALERT". The last result repeats.
func (a *playProber) nextSample(name string, request rollout.ProbeOf) *api.Sample {
	if request.Memory != nil {
		return &api.Sample{Ok: true} // simulated tasks use no memory
	}
	if request.Visit != nil {
		return a.sampleVisit(request.Visit)
	}
	if measured := a.meters.sample(a.world, request, a.play.Measure); measured != nil {
		return measured
	}
	ok := true
	if all := a.play.Probes[name]; len(all) > 0 {
		ok = all[min(a.used[name], len(all)-1)]
	}
	a.used[name]++
	if ok {
		return &api.Sample{Ok: true, Reason: "supposed to be good"}
	}
	return &api.Sample{Reason: rollout.ProbeText(request.Probe) + " is supposed to be bad"}
}

// sampleVisit answers a visit, which only fails in a task that fails all requests.
func (a *playProber) sampleVisit(visit *rollout.Visit) *api.Sample {
	var results []*api.VisitResult
	for _, q := range visit.Requests {
		result := &api.VisitResult{Status: 200}
		if a.world.fate(a.world.State.View().Task(q.Task)).Failed == 1 {
			result.Status = 500
		}
		results = append(results, result)
	}
	return rollout.JudgeVisit(visit.Requests, results)
}
