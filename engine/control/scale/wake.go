package scale

import (
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// Wake returns the command that gives a sleeping service one task, without a time.
func Wake(service string, why *api.Phrase) *api.Command {
	return &api.Command{Kind: &api.Command_SetScale{SetScale: &api.SetScale{
		ServiceId: service, Change: &api.ScaleChange{Kind: api.ScaleWake, To: 1, ReasonPhrase: why},
	}}}
}

// Wakes returns the commands that wake the sleeping services which others need, or which a node couldn't wake. It is a
// loop.Next, which never waits for a time.
func Wakes(v state.View, _ time.Time) (due []*api.Command, next time.Time) {
	old := oldAgent(v)
	for _, svc := range v.AutoscaledServices() {
		if !state.IsAsleep(svc) || v.Idle(svc) { // idle: it is removed, or its stack is stopped
			continue
		}
		if why := v.WhyAwake(svc); why != nil {
			due = append(due, Wake(svc.Id, why))
		} else if old != nil && spec.GetsRequests(svc.Spec) {
			// A request that arrives at that node wouldn't wake the service.
			due = append(due, Wake(svc.Id, phrase.ScaleOldAgent(old.Name)))
		}
	}
	return due, time.Time{}
}

// wakeForPolicy returns the change that wakes a sleeping service for its own policy or for another one's probe, or nil.
func wakeForPolicy(sit Situation, w Wish) *api.SetScale {
	switch {
	case sit.IsPinned:
		return nil
	case w.KeepsAwake:
		return Wake(sit.Service, phrase.Quote(w.Reason)).GetSetScale()
	case sit.ProbedBy != "":
		return Wake(sit.Service, phrase.ScaleProbed(sit.ProbedBy)).GetSetScale()
	}
	return nil
}

// Probers maps the id of a probed service to the id of a service whose policy probes it, such as "shop/queue" to
// "shop/worker". The probed service has to stay awake, or a worker without tasks would never see its queue fill.
type Probers map[string]string

// Add adds what the policy of a service has probed for its last decision. A service of another stack only counts if it
// is a dependency, because that needs a grant.
func (p Probers) Add(v state.View, service string, s *Scaler) {
	stack, _ := spec.SplitServiceID(service)
	for _, id := range s.probed {
		if v.Service(id).GetStack() == stack || slices.Contains(v.Needing(id), v.Service(service)) {
			p[id] = max(p[id], service) // of several, the same one is chosen in any order of calls
		}
	}
}
