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
	"orch/internal/span"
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
	if !isComplete(r.Load) {
		return Scaled{}, errors.New("no load has been recorded yet; try again in a minute")
	}
	if r.Policy.Spec.GetPolicy() == "" && !spec.GetsRequests(r.Spec) {
		return Scaled{}, fmt.Errorf("service %q has no policy and gets no requests, so its load decides nothing",
			r.Policy.Service)
	}
	p := newReplayer(r)
	// Serving an interval leaves the backlog that the scaler observes at its end, and then decides on.
	for i := range r.Load.Requests {
		p.serve(i)
		p.observe(i)
		if err := p.decide(intervalEnd(r.Load, i)); err != nil {
			elapsed := time.Duration(i+1) * r.Load.Interval.AsDuration()
			return Scaled{}, fmt.Errorf("cannot replay the load, %s into it: %w", elapsed, err)
		}
	}
	return p.out, nil
}

// replayer is a Replay in progress.
type replayer struct {
	Replay
	recordedBacklogs []float64 // at the end of each interval

	situation scale.Situation
	scaler    scale.Scaler
	queue     queue
	tasks     readyTimes
	out       Scaled // out.Last is the current count
}

func newReplayer(r Replay) *replayer {
	h, limits := r.Load, r.Policy.Spec
	recorded := Recorded(h)
	count := min(max(h.Count[0], limits.Min), limits.Max)
	out := newScaled(count)
	out.Capacity = cmp.Or(r.Capacity, recorded.Capacity)
	out.Start = cmp.Or(r.Start, recorded.Start)
	out.IsLowerBound = r.Capacity == 0 && recorded.IsLowerBound

	// The tasks that were ready in the first interval get the zero time, so they are ready from the beginning. The
	// others are assumed to have been created when the history starts.
	alwaysReady := make(readyTimes, min(count, h.Ready[0]))
	return &replayer{
		Replay:           r,
		recordedBacklogs: backlogs(h),
		situation: scale.Situation{
			Service: r.Policy.Service, Spec: r.Policy.Spec, GetsRequests: spec.GetsRequests(r.Spec),
		},
		queue: queue{capacity: out.Capacity},
		tasks: alwaysReady.resize(count, intervalStart(h, 0).Add(out.Start)),
		out:   out,
	}
}

// serve lets the requests of interval i arrive. They wake a service that is asleep.
func (p *replayer) serve(i int) {
	now, end := intervalStart(p.Load, i), intervalEnd(p.Load, i)
	rate := float64(p.Load.Requests[i])
	if p.out.Last == 0 && p.situation.CanSleep() && rate > 0 {
		p.changeCount(&api.ScaleChange{Kind: api.ScaleWake, To: 1, ReasonPhrase: phrase.ScaleReplayed}, now)
	}
	for now.Before(end) { // in parts, as tasks may get ready within the interval
		ready := p.tasks.readyAt(now)
		until := end
		if int(ready) < len(p.tasks) {
			until = span.Earlier(end, p.tasks[ready])
		}
		queued := p.queue.pass(until.Sub(now), rate, ready)
		p.out.spend(until.Sub(now), queued)
		now = until
	}
}

// observe gives the scaler the recorded load of interval i, with the simulated backlog in place of the recorded one.
func (p *replayer) observe(i int) {
	h, now := p.Load, intervalEnd(p.Load, i)
	p.situation.Count = p.out.Last
	p.situation.Ready = p.tasks.readyAt(now)
	// This is negative if the tried policy keeps up better than the deployed one did. The readings still include at
	// least the requests that wait in the simulation.
	extraBacklog := p.queue.backlog - p.recordedBacklogs[i]
	p.scaler.Observe(p.situation, scale.Reading{
		Requests: float64(h.Requests[i]),
		CPUs:     float64(h.Cpus[i]),
		InFlight: max(float64(h.InFlight[i])+extraBacklog, p.queue.backlog),
		Queue:    max(float64(h.Queue[i])+extraBacklog, p.queue.backlog),
	}, now)
}

// decide changes the count as the leader would.
func (p *replayer) decide(now time.Time) (err error) {
	var wish scale.Wish
	if p.situation.AsksPolicy() {
		if wish, err = p.runPolicy(now); err != nil {
			return err
		}
	}
	if d := p.scaler.Decide(p.situation, wish, now); d.Scale != nil {
		p.changeCount(d.Scale.Change, now)
	}
	return nil
}

func (p *replayer) changeCount(c *api.ScaleChange, now time.Time) {
	c.At = timestamppb.New(now)
	c.Reason = phrase.Worded(c).Reason
	p.out.change(c)
	p.tasks = p.tasks.resize(c.To, now.Add(p.out.Start))
}

// runPolicy returns what the policy wishes. Before the first recorded value of one of its probes, the wish fails
// without an error, which keeps the count.
func (p *replayer) runPolicy(now time.Time) (scale.Wish, error) {
	var notRecorded error
	isTooEarly := false
	answer := func(probe *api.Probe) *api.Sample {
		h, err := p.historyOf(scale.ProbeKey(probe))
		if err != nil {
			notRecorded = err
			return nil // the probe has no answer
		}
		sample := sampleAt(h, now)
		isTooEarly = sample == nil
		return sample
	}
	wish := scale.Ask(p.Policy, p.situation, p.scaler.Input(p.situation), p.Strategy, answer)
	if notRecorded != nil {
		return wish, notRecorded
	}
	if wish.Failed && !isTooEarly {
		return wish, fmt.Errorf("the policy fails: %s", wish.Reason)
	}
	return wish, nil
}

// historyOf returns the recorded values of the probe with a key.
func (r Replay) historyOf(key string) (*api.ValueHistory, error) {
	var recorded []string
	for _, h := range r.Values {
		recordedKey := api.ReadableUrls(h.Key) // the keys of an older engine have placeholders
		if recordedKey == key && len(h.Values) == len(h.Times) {
			return h, nil
		}
		recorded = append(recorded, recordedKey)
	}
	if slices.Contains(recorded, key+" #1") { // see scale.ProbeKeys
		return nil, fmt.Errorf("the policy runs %s, but several such probes were recorded, and a replay can't tell "+
			"them apart", key)
	}
	return nil, fmt.Errorf("the policy runs %s, which wasn't recorded; only the probes of the deployed policy are (%s)",
		key, cmp.Or(strings.Join(recorded, ", "), "it has none"))
}

// sampleAt returns the newest value that was recorded up to now, or nil.
func sampleAt(h *api.ValueHistory, now time.Time) *api.Sample {
	i, found := slices.BinarySearchFunc(h.Times, now, func(a *timestamppb.Timestamp, b time.Time) int {
		return a.AsTime().Compare(b)
	})
	if !found {
		i--
	}
	if i < 0 {
		return nil
	}
	return &api.Sample{Ok: true, Value: &h.Values[i]}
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

// readyAt returns how many tasks are ready at a time.
func (t readyTimes) readyAt(now time.Time) (n int32) {
	for int(n) < len(t) && !t[n].After(now) {
		n++
	}
	return n
}
