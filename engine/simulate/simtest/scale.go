package simtest

import (
	"slices"

	"pgregory.net/rapid"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// Autoscale returns bounds with a policy that no test runs. Tests change the count with SetScale instead.
func Autoscale(least, most int32) *api.AutoscaleSpec {
	return &api.AutoscaleSpec{Min: least, Max: most, Policy: "scale.star:policy"}
}

// policysReason stands for what a policy returns beside its count.
const policysReason = "its load"

// SetScale changes the count of a service, as the leader or an operator does. kind is as in api.ScaleChange.
func SetScale(w *simulate.World, service, kind string, to int32) error {
	c := &api.ScaleChange{Kind: kind, From: state.Replicas(w.State.View().Service(service)), To: to}
	switch kind {
	case api.ScalePolicy:
		c.ReasonPhrase = phrase.Quote(policysReason)
	case api.ScaleSleep:
		c.ReasonPhrase = phrase.ScaleNoRequests("15m")
	case api.ScaleWake:
		c.ReasonPhrase = phrase.ScaleRequest("a")
	default:
		c.ReasonPhrase = phrase.ScaleBy("ann")
	}
	m := &api.SetScale{ServiceId: service, Change: c}
	_, err := w.Propose(&api.Command{Kind: &api.Command_SetScale{SetScale: m}})
	return err
}

// RandomScale changes the count of a service with autoscale at random, if there is one.
func RandomScale(t *rapid.T, w *simulate.World) error {
	all := slices.DeleteFunc(w.State.View().AutoscaledServices(), (*api.Service).GetRemoved)
	if len(all) == 0 {
		return nil
	}
	svc := rapid.SampledFrom(all).Draw(t, "service")
	kinds := []string{api.ScaleSleep, api.ScalePolicy, api.ScaleWake, api.ScaleAuto, api.ScalePin}
	kind := rapid.SampledFrom(kinds).Draw(t, "change")
	var to int32 // the other kinds choose no count: sleeping means 0, for example, and Apply sets 1 for a wake
	if kind == api.ScalePolicy || kind == api.ScalePin {
		to = rapid.Int32Range(0, svc.Spec.Autoscale.Max).Draw(t, "count")
	}
	return SetScale(w, svc.Id, kind, to)
}

// withAutoscale gives some replicated services of a stack bounds around their count, unless the cluster is too old.
func withAutoscale(w *simulate.World, stack *api.StackSpec) *api.StackSpec {
	if w.CommandSet != 0 { // 0 is the newest command set
		return stack
	}
	for _, s := range stack.Services {
		// MaxAttempts has nothing to do with this, and only serves as a random number. One more draw would change
		// the test case that each seed generates.
		isChosen := s.Restart.GetMaxAttempts() >= 2
		if s.Mode != api.ModeReplicated || !isChosen {
			continue
		}
		if len(s.Task.Mounts) > 0 {
			s.Autoscale = Autoscale(0, 1) // a service with data may only sleep and wake
		} else {
			s.Autoscale = Autoscale(max(s.Replicas-2, 0), s.Replicas+1)
		}
	}
	return stack
}
