package simulate

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/control/scale"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// ScaleRelease is the kind of a change in a Play that a release has made, such as by lowering max.
const ScaleRelease = "release"

// serviceScaler runs autoscale for one service of a Play. Its queue simulates the requests, and the real scaler
// decides. See play_scale.go for the clock.
type serviceScaler struct {
	id, name string
	queue    queue
	scaler   scale.Scaler
	result   Scaled

	// readState caches these, because most ticks commit nothing. playRun.advance calls it again after each commit.
	situation   scale.Situation
	policy      scale.Policy
	readySince  []time.Time   // of each task that serves
	meanLatency time.Duration // of those tasks
}

// isAutoscaled reports whether autoscale applies now. One of the two releases may lack it, or the service may be idle.
func (s *serviceScaler) isAutoscaled() bool { return s.situation.Spec != nil }

// readState reads the service and its tasks from the state.
func (s *serviceScaler) readState(w *World) {
	v := w.State.View()
	svc := v.Service(s.id)
	s.situation = scale.Situation{}
	s.readySince = s.readySince[:0]
	s.meanLatency = 0
	for _, t := range v.TasksOf(s.id) {
		if getsRequests(v, t) {
			s.readySince = append(s.readySince, t.Status.ReadySince.AsTime())
			s.meanLatency += cmp.Or(w.fate(t).Latency, defaultLatency)
		}
	}
	s.meanLatency /= time.Duration(max(len(s.readySince), 1))
	if svc.GetSpec().GetAutoscale() != nil && !v.Idle(svc) {
		s.situation, s.policy = scale.SituationOf(v, svc, w.Now), scale.PolicyOf(v, svc)
	}
}

// decide does what the leader does at a tick: it measures the load, asks the policy for its wish, and commits the count
// that the scaler makes of it.
func (s *serviceScaler) decide(r *playRun, probers scale.Probers) (err error) {
	// A node that has gone down prevents scaling down for a while. That ends without an entry in the log, so the cached
	// situation has to be read again.
	if s.situation.WhyNotDown != "" && r.world.State.View().NodesDown() > 0 {
		s.readState(r.world)
	}
	s.situation.ProbedBy = probers[s.id] // a service stays awake while another one's policy probes it
	reading := s.queue.read(s.meanLatency)
	reading.CPUs *= s.warmShare(r.world.Now) // tasks that are warming up aren't measured
	s.scaler.Observe(s.situation, reading, r.world.Now)

	var wish scale.Wish
	if s.situation.AsksPolicy() { // not without a policy, or if only a request can wake the service
		if wish, err = s.runPolicy(r); err != nil {
			return err
		}
	}
	decision := s.scaler.Decide(s.situation, wish, r.world.Now)
	if decision.Alert != nil {
		if err := r.world.commit(&api.Command{Kind: &api.Command_SetAlert{SetAlert: decision.Alert}}); err != nil {
			return err
		}
	}
	if decision.Scale == nil {
		return nil
	}
	return r.world.commit(&api.Command{Kind: &api.Command_SetScale{SetScale: decision.Scale}})
}

// warmShare returns the fraction of the serving tasks whose warm-up is over.
func (s *serviceScaler) warmShare(now time.Time) float64 {
	warm := 0
	for _, since := range s.readySince {
		if now.Sub(since) >= s.situation.Spec.WarmUp.AsDuration() {
			warm++
		}
	}
	return float64(warm) / float64(max(len(s.readySince), 1))
}

// runPolicy returns what the service's policy wishes. A policy that fails is an error, unless its last probe has
// failed, which is part of the scenario. A probe for which the Play has no answer at all is an error, too.
func (s *serviceScaler) runPolicy(r *playRun) (scale.Wish, error) {
	var unanswered *api.Probe
	lastProbeFailed := false
	probe := func(p *api.Probe) *api.Sample {
		sample := s.sample(r, p)
		if sample == nil {
			unanswered = p
			return nil
		}
		lastProbeFailed = sample.Value == nil
		return sample
	}
	wish := scale.Ask(s.policy, s.situation, s.scaler.Input(s.situation), r.play.Strategy, probe)
	if unanswered != nil {
		return wish, fmt.Errorf("the policy of service %q runs %s, which has no value: write values = {%q: 100}",
			s.name, scale.ProbeKey(unanswered), s.name)
	}
	if !wish.Failed || lastProbeFailed {
		return wish, nil
	}
	when := "before the release"
	if elapsed := r.world.Now.Sub(r.started); elapsed >= 0 {
		when = fmt.Sprint("after ", elapsed)
	}
	return wish, fmt.Errorf("the policy of service %q fails %s: %s", s.name, when, wish.Reason)
}

// sample answers a policy's probe from Play.Values, or else from the simulated traffic. It returns nil if neither can.
func (s *serviceScaler) sample(r *playRun, p *api.Probe) *api.Sample {
	if len(s.readySince) == 0 && scale.NeedsOwnTask(s.id, p) {
		return &api.Sample{Reason: "the service has no ready task"}
	}
	curve := r.play.valuesOf(s.name, p)
	if curve == nil {
		return r.meters.sample(r.world, rollout.ProbeOf{Probe: p, Service: s.id}, r.play.MeasureValue)
	}
	value, _ := curve.at(r.world.Now.Sub(r.started))
	if math.IsNaN(value) {
		return &api.Sample{Reason: "it is supposed to fail"}
	}
	return &api.Sample{Ok: true, Value: &value}
}

// valuesOf returns the values of a policy's probe under the longest key that fits it, or nil.
// For a probe of the URL /queue, the key "worker:/queue" wins over "worker".
func (p *Play) valuesOf(service string, probe *api.Probe) Curve {
	probeText := probe.Url + "\n" + probe.Query + "\n" + strings.Join(probe.Command, " ")
	best := service
	for key := range p.Values {
		text, ok := strings.CutPrefix(key, service+":")
		if !ok || !strings.Contains(probeText, text) {
			continue
		}
		winsTie := len(key) == len(best) && key < best // the map's order must not matter
		if len(key) > len(best) || winsTie {
			best = key
		}
	}
	return p.Values[best]
}

// noteCount records a change of the count that an entry has made, and returns it as an event, or "".
func (s *serviceScaler) noteCount(v state.View, now time.Time) string {
	svc := v.Service(s.id)
	c := &api.ScaleChange{
		Kind: ScaleRelease, From: s.result.Last, To: state.Replicas(svc), At: timestamppb.New(now),
		ReasonPhrase: phrase.ScaleReleased,
	}
	if c.From == c.To {
		return ""
	}
	// The change is attributed to the release, unless the service has just recorded it with a reason of its own.
	if all := svc.GetScale().GetChanges(); len(all) > 0 {
		if last := all[len(all)-1]; last.From == c.From && last.To == c.To && last.At.AsTime().Equal(now) {
			c = proto.CloneOf(last)
		}
	}
	c.Reason = phrase.Reason(c)
	s.result.change(c)
	return strings.TrimSuffix(fmt.Sprintf("%s: scales from %d to %d: %s", s.id, c.From, c.To, c.Reason), ": ")
}
