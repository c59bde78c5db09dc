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

// loaded is a service with autoscale in a Play.
type loaded struct {
	id, name string
	queue    queue
	scaler   scale.Scaler
	out      Scaled

	// What look has found in the state:
	at      scale.Situation // without a Spec: the service has no autoscale now
	policy  scale.Policy
	serving []time.Time   // since when each task that serves is ready
	latency time.Duration // their mean
}

func (l *loaded) look(r *run) {
	v := r.State.View()
	svc := v.Service(l.id)
	l.at, l.serving, l.latency = scale.Situation{}, l.serving[:0], 0
	for _, t := range v.TasksOf(l.id) {
		if state.Serving(t) && v.Node(t.NodeId).GetStatus() == api.NodeUp {
			l.serving = append(l.serving, t.Status.ReadySince.AsTime())
			l.latency += cmp.Or(r.fate(t).Latency, usualLatency)
		}
	}
	l.latency /= time.Duration(max(len(l.serving), 1))
	if svc.GetSpec().GetAutoscale() != nil && !v.Idle(svc) {
		l.at, l.policy = scale.Situate(v, svc, r.Now), scale.PolicyOf(v, svc)
	}
}

// decide commits what the leader decides at a tick.
func (l *loaded) decide(r *run, probers scale.Probers) (err error) {
	if l.at.NotDown != "" && r.State.View().NodesDown() > 0 { // that reason ends with time
		l.look(r)
	}
	l.at.ProbedBy = probers[l.id]
	reading, warm := l.queue.read(l.latency), 0
	for _, since := range l.serving {
		if r.Now.Sub(since) >= l.at.Spec.WarmUp.AsDuration() {
			warm++
		}
	}
	reading.CPUs *= float64(warm) / float64(max(len(l.serving), 1))
	l.scaler.Observe(l.at, reading, r.Now)
	var wish scale.Wish
	if l.at.AsksPolicy() {
		if wish, err = l.ask(r); err != nil {
			return err
		}
	}
	d := l.scaler.Decide(l.at, wish, r.Now)
	if d.Alert != nil {
		_, err = r.Propose(&api.Command{Kind: &api.Command_SetAlert{SetAlert: d.Alert}})
	}
	if d.Scale != nil && err == nil {
		_, err = r.Propose(&api.Command{Kind: &api.Command_SetScale{SetScale: d.Scale}})
	}
	return err
}

// ask runs the policy. It is an error if that fails, except for a probe that has no value in the Play or by its meter.
func (l *loaded) ask(r *run) (wish scale.Wish, err error) {
	elapsed, isExcused := r.Now.Sub(r.started), false
	wish = scale.Ask(l.policy, l.at, l.scaler.Input(l.at), r.Play.Strategy, func(p *api.Probe) *api.Sample {
		var s *api.Sample
		if len(l.serving) == 0 && scale.NeedsOwnTask(l.id, p) {
			s = &api.Sample{Reason: "the service has no ready task"}
		} else if curve := r.valuesOf(l.name, p); curve != nil {
			s = &api.Sample{Reason: "it is supposed to fail"}
			if value, _ := curve.at(elapsed); !math.IsNaN(value) {
				s = &api.Sample{Ok: true, Value: &value}
			}
		} else if s = r.measured(r.World, rollout.ProbeOf{Probe: p, Service: l.id}, r.MeasureValue); s == nil {
			err = fmt.Errorf("the policy of service %q runs %s, which has no value: write values = {%q: 100}",
				l.name, scale.ProbeKey(p), l.name)
			return nil
		}
		isExcused = s.Value == nil
		return s
	})
	if wish.Failed && !isExcused && err == nil {
		when := "before the release"
		if elapsed >= 0 {
			when = fmt.Sprint("after ", elapsed)
		}
		err = fmt.Errorf("the policy of service %q fails %s: %s", l.name, when, wish.Reason)
	}
	return wish, err
}

// valuesOf returns the values of a policy's probe under the longest key that fits it, or nil.
func (p *Play) valuesOf(service string, probe *api.Probe) Curve {
	best, what := service, probe.Url+"\n"+probe.Query+"\n"+strings.Join(probe.Command, " ")
	for key := range p.Values {
		text, ok := strings.CutPrefix(key, service+":")
		if ok && strings.Contains(what, text) && (len(key) > len(best) || len(key) == len(best) && key < best) {
			best = key
		}
	}
	return p.Values[best]
}

// note records a change of the count that an entry has made, and returns it as an event, or "".
func (l *loaded) note(v state.View, now time.Time) string {
	svc := v.Service(l.id)
	c := &api.ScaleChange{
		Kind: ScaleRelease, From: l.out.Last, To: state.Replicas(svc), At: timestamppb.New(now),
		ReasonPhrase: phrase.ScaleReleased,
	}
	if c.From == c.To {
		return ""
	}
	if all := svc.GetScale().GetChanges(); len(all) > 0 {
		if last := all[len(all)-1]; last.From == c.From && last.To == c.To && last.At.AsTime().Equal(now) {
			c = proto.CloneOf(last)
		}
	}
	c.Reason = phrase.Reason(c)
	l.out.change(c)
	return strings.TrimSuffix(fmt.Sprintf("%s: scales from %d to %d: %s", l.id, c.From, c.To, c.Reason), ": ")
}
