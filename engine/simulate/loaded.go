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

// loaded is a service with autoscale in a Play. Its queue simulates the requests, and the real scaler decides. At each
// tick, decide does what the leader does: it measures the load, asks the policy for its wish, and lets the scaler turn
// that into a count. See play_scale.go for the clock.
type loaded struct {
	id, name string
	queue    queue
	scaler   scale.Scaler
	out      Scaled

	// What refresh has found in the state:
	situation scale.Situation
	policy    scale.Policy
	serving   []time.Time   // since when each task that serves is ready
	latency   time.Duration // the mean of those tasks
}

// isAutoscaled reports whether autoscale applies now. One of the two releases may lack it, or the service may be idle.
func (l *loaded) isAutoscaled() bool { return l.situation.Spec != nil }

// refresh reads the service and its tasks from the state.
func (l *loaded) refresh(r *run) {
	v := r.State.View()
	svc := v.Service(l.id)
	l.situation = scale.Situation{}
	l.serving = l.serving[:0]
	l.latency = 0
	for _, t := range v.TasksOf(l.id) {
		if getsRequests(v, t) {
			l.serving = append(l.serving, t.Status.ReadySince.AsTime())
			l.latency += cmp.Or(r.fate(t).Latency, defaultLatency)
		}
	}
	l.latency /= time.Duration(max(len(l.serving), 1))
	if svc.GetSpec().GetAutoscale() != nil && !v.Idle(svc) {
		l.situation, l.policy = scale.SituationOf(v, svc, r.Now), scale.PolicyOf(v, svc)
	}
}

// decide commits what the leader decides at a tick.
func (l *loaded) decide(r *run, probers scale.Probers) (err error) {
	// NotDown is the reason why the service may not scale down now. If that is a node that has gone down, it expires
	// after a while without any entry in the log, so the cached situation has to be read again.
	if l.situation.NotDown != "" && r.State.View().NodesDown() > 0 {
		l.refresh(r)
	}
	l.situation.ProbedBy = probers[l.id] // a service stays awake while another one's policy probes it
	reading := l.queue.read(l.latency)
	reading.CPUs *= l.warmShare(r.Now) // tasks that are warming up aren't measured
	l.scaler.Observe(l.situation, reading, r.Now)

	var wish scale.Wish
	if l.situation.AsksPolicy() { // not without a policy, or if only a request can wake the service
		if wish, err = l.runPolicy(r); err != nil {
			return err
		}
	}
	decision := l.scaler.Decide(l.situation, wish, r.Now)
	if decision.Alert != nil {
		if err := r.commit(&api.Command{Kind: &api.Command_SetAlert{SetAlert: decision.Alert}}); err != nil {
			return err
		}
	}
	if decision.Scale == nil {
		return nil
	}
	return r.commit(&api.Command{Kind: &api.Command_SetScale{SetScale: decision.Scale}})
}

// warmShare returns the fraction of the serving tasks whose warm-up is over.
func (l *loaded) warmShare(now time.Time) float64 {
	warm := 0
	for _, since := range l.serving {
		if now.Sub(since) >= l.situation.Spec.WarmUp.AsDuration() {
			warm++
		}
	}
	return float64(warm) / float64(max(len(l.serving), 1))
}

// runPolicy returns what the service's policy wishes. A policy that fails is an error, unless its last probe has
// failed, which is part of the scenario. A probe for which the Play has no answer at all is an error, too.
func (l *loaded) runPolicy(r *run) (scale.Wish, error) {
	var unanswered *api.Probe
	lastProbeFailed := false
	probe := func(p *api.Probe) *api.Sample {
		sample := l.sample(r, p)
		if sample == nil {
			unanswered = p
			return nil
		}
		lastProbeFailed = sample.Value == nil
		return sample
	}
	wish := scale.Ask(l.policy, l.situation, l.scaler.Input(l.situation), r.Play.Strategy, probe)
	if unanswered != nil {
		return wish, fmt.Errorf("the policy of service %q runs %s, which has no value: write values = {%q: 100}",
			l.name, scale.ProbeKey(unanswered), l.name)
	}
	if !wish.Failed || lastProbeFailed {
		return wish, nil
	}
	when := "before the release"
	if elapsed := r.Now.Sub(r.started); elapsed >= 0 {
		when = fmt.Sprint("after ", elapsed)
	}
	return wish, fmt.Errorf("the policy of service %q fails %s: %s", l.name, when, wish.Reason)
}

// sample answers a policy's probe from Play.Values, or else from the simulated traffic. It returns nil if neither can.
func (l *loaded) sample(r *run, p *api.Probe) *api.Sample {
	if len(l.serving) == 0 && scale.NeedsOwnTask(l.id, p) {
		return &api.Sample{Reason: "the service has no ready task"}
	}
	curve := r.valuesOf(l.name, p)
	if curve == nil {
		return r.measured(r.World, rollout.ProbeOf{Probe: p, Service: l.id}, r.MeasureValue)
	}
	value, _ := curve.at(r.Now.Sub(r.started))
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

// note records a change of the count that an entry has made, and returns it as an event, or "". l.out.Last is the count
// before.
func (l *loaded) note(v state.View, now time.Time) string {
	svc := v.Service(l.id)
	c := &api.ScaleChange{
		Kind: ScaleRelease, From: l.out.Last, To: state.Replicas(svc), At: timestamppb.New(now),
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
	l.out.change(c)
	return strings.TrimSuffix(fmt.Sprintf("%s: scales from %d to %d: %s", l.id, c.From, c.To, c.Reason), ": ")
}
