package simulate

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/control/scale"
	"orch/engine/spec"
	"orch/engine/state/phrase"
)

// Replay is a recorded load, and a policy to try on it. Arrivals, CPU time and the values of probes are the recorded
// ones, whatever the count; only the backlog is simulated. There are no releases, other services or full nodes.
type Replay struct {
	Policy   scale.Policy
	Spec     *api.ServiceSpec
	Strategy rollout.Strategy
	Load     *api.LoadHistory
	Values   []*api.ValueHistory
	Capacity float64       // requests per second that one task handles; 0: as Recorded derives it
	Start    time.Duration // until a new task is ready; 0: as Recorded derives it
}

// Run replays the load, from the count that it starts with. It returns an error if the policy fails.
func (r Replay) Run() (Scaled, error) {
	h := r.Load
	at := scale.Situation{Service: r.Policy.Service, Spec: r.Policy.Spec, GetsRequests: spec.GetsRequests(r.Spec)}
	switch {
	case !isWhole(h):
		return Scaled{}, errors.New("no load has been recorded yet; try again in a minute")
	case at.Spec.GetPolicy() == "" && !at.GetsRequests:
		return Scaled{}, fmt.Errorf("service %q has no policy and gets no requests, so its load decides nothing",
			at.Service)
	}
	was, waiting, interval := Recorded(h), backlogs(h), h.Interval.AsDuration()
	out := newScaled(min(max(h.Count[0], at.Spec.Min), at.Spec.Max))
	out.Capacity, out.Start = cmp.Or(r.Capacity, was.Capacity), cmp.Or(r.Start, was.Start)
	out.IsLowerBound = r.Capacity == 0 && was.IsLowerBound

	var scaler scale.Scaler
	q := queue{capacity: out.Capacity}
	tasks := make(readyTimes, min(out.Last, h.Ready[0])).resize(out.Last, endOf(h, -1).Add(out.Start))
	change := func(c *api.ScaleChange, now time.Time) {
		c.At, c.Reason = timestamppb.New(now), phrase.Reason(c)
		out.change(c)
		tasks = tasks.resize(c.To, now.Add(out.Start))
	}
	for i, rate := range h.Requests {
		from, now := endOf(h, i-1), endOf(h, i)
		if out.Last == 0 && at.Sleeps() && rate > 0 {
			change(&api.ScaleChange{Kind: api.ScaleWake, To: 1, ReasonPhrase: phrase.ScaleReplayed}, from)
		}
		for t := from; t.Before(now); {
			ready, next := tasks.ready(t, now)
			out.spend(next.Sub(t), q.pass(next.Sub(t), float64(rate), ready))
			t = next
		}
		at.Count = out.Last
		at.Ready, _ = tasks.ready(now, now)
		more := q.backlog - waiting[i]
		scaler.Observe(at, scale.Reading{
			Requests: float64(rate), CPUs: float64(h.Cpus[i]),
			InFlight: max(float64(h.InFlight[i])+more, q.backlog), Queue: max(float64(h.Queue[i])+more, q.backlog),
		}, now)
		var wish scale.Wish
		if at.AsksPolicy() {
			var err error
			if wish, err = r.ask(at, scaler.Input(at), now); err != nil {
				return Scaled{}, fmt.Errorf("cannot replay the load, %s into it: %w", time.Duration(i+1)*interval, err)
			}
		}
		if d := scaler.Decide(at, wish, now); d.Scale != nil {
			change(d.Scale.Change, now)
		}
	}
	return out, nil
}

// ask runs the policy. Before the first value of one of its probes it fails without an error, which keeps the count.
func (r Replay) ask(at scale.Situation, in *api.ScaleInput, now time.Time) (wish scale.Wish, err error) {
	isEarly := false
	wish = scale.Ask(r.Policy, at, in, r.Strategy, func(p *api.Probe) *api.Sample {
		key, recorded := scale.ProbeKey(p), []string{}
		for _, h := range r.Values {
			its := api.ReadableUrls(h.Key) // an older engine's has placeholders
			if recorded = append(recorded, its); its != key || len(h.Values) != len(h.Times) {
				continue
			}
			n, found := slices.BinarySearchFunc(h.Times, now, func(a *timestamppb.Timestamp, b time.Time) int {
				return a.AsTime().Compare(b)
			})
			if !found {
				n--
			}
			if isEarly = n < 0; isEarly {
				return nil
			}
			return &api.Sample{Ok: true, Value: &h.Values[n]}
		}
		err = fmt.Errorf("the policy runs %s, which wasn't recorded; only the probes of the deployed policy are (%s)",
			key, cmp.Or(strings.Join(recorded, ", "), "it has none"))
		if slices.Contains(recorded, key+" #1") { // see scale.ProbeKeys
			err = fmt.Errorf("the policy runs %s, but several such probes were recorded, and a replay can't tell "+
				"them apart", key)
		}
		return nil
	})
	if wish.Failed && !isEarly && err == nil {
		err = fmt.Errorf("the policy fails: %s", wish.Reason)
	}
	return wish, err
}

// readyTimes has the time at which each task is ready, oldest first.
type readyTimes []time.Time

// resize removes the newest tasks, or adds some that are ready at a time.
func (t readyTimes) resize(count int32, ready time.Time) readyTimes {
	for len(t) < int(count) {
		t = append(t, ready)
	}
	return t[:count]
}

// ready returns how many tasks are ready now, and until when that holds, up to a limit.
func (t readyTimes) ready(now, limit time.Time) (n int32, until time.Time) {
	for int(n) < len(t) && !t[n].After(now) {
		n++
	}
	if int(n) < len(t) && t[n].Before(limit) {
		return n, t[n]
	}
	return n, limit
}
