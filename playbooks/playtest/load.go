package playtest

import (
	"cmp"
	"context"
	"slices"
	"time"

	"go.starlark.net/starlark"

	"orch/engine/api"
	"orch/engine/control/probe"
	"orch/engine/control/rollout"
	"orch/engine/simulate"
	"orch/internal/span"
)

// readTraffic reads the load of services and how their tasks answer it.
func (s *scenario) readTraffic(ctx context.Context) error {
	s.play.Load = map[string]simulate.Curve{}
	s.play.Measure = measure(ctx, (*probe.Asker).Ask)
	s.play.MeasureValue = measure(ctx, (*probe.Asker).Value)
	return s.call.entries("requests", func(name string, v starlark.Value) error {
		if err := s.checkService("requests", name); err != nil {
			return err
		}
		rate, err := s.curve("requests", name, v, "a number of requests per second", asRate)
		if err != nil {
			return err
		}
		if !s.publishes(name) {
			return s.call.errorf("requests", "names service %q, which publishes no port: "+
				"write port(80, publish = 80). Only requests through published ports are counted", name)
		}
		s.play.Load[name] = rate
		return nil
	})
}

// measure has a method of the engine's real Asker answer probes of simulated traffic.
func measure(
	ctx context.Context, run func(*probe.Asker, context.Context, rollout.ProbeOf) *api.Sample,
) simulate.Measure {
	return func(request rollout.ProbeOf, count func(before bool, window time.Duration) *api.TrafficCount) *api.Sample {
		asker := &probe.Asker{Traffic: func(
			_ context.Context, _ string, before bool, window time.Duration,
		) (*api.TrafficCount, error) {
			return count(before, window), nil
		}}
		asker.Requests = func(_ context.Context, q *api.TrafficQuery) ([]*api.TrafficCount, []string, error) {
			isOld := q.Version == request.Count.OldVersion
			within := func(window time.Duration) *api.TrafficCount { return count(isOld, window) }
			return []*api.TrafficCount{bySecond(within, q.Window.AsDuration())}, nil, nil
		}
		return run(asker, ctx, request)
	}
}

// bySecond returns the requests in a window as a proxy reports them, as if they had all gone to one task.
func bySecond(within func(time.Duration) *api.TrafficCount, window time.Duration) *api.TrafficCount {
	const baselineRequests, maxAge = 1000, 24 * time.Hour
	task := &api.TaskTraffic{Task: "all"}
	wanted := within(window).Requests + baselineRequests
	newer := &api.TrafficCount{}
	for age := time.Second; age < maxAge && newer.Requests < wanted; age = nextAge(age, window) {
		sum := within(age)
		if requests := sum.Requests - newer.Requests; requests > 0 {
			failed := min(sum.Failures-newer.Failures, requests)
			task.Seconds = append(task.Seconds, &api.TrafficSecond{
				AgeMs: age.Milliseconds(), Served: uint32(requests - failed), Failed: uint32(failed),
			})
		}
		newer = sum
	}
	slices.Reverse(task.Seconds)
	return &api.TrafficCount{Tasks: []*api.TaskTraffic{task}}
}

// nextAge returns the age of the next older moment of a report. The steps are a second at both ends of the window, and
// grow with the distance from them, so that a report reaches back for hours at little cost.
func nextAge(age, window time.Duration) time.Duration {
	distance := min(age, (age - window).Abs())
	return age + max(time.Second, (distance/4).Truncate(time.Second))
}

func asRate(v starlark.Value) (float64, bool) {
	rate, ok := starlark.AsFloat(v)
	return rate, ok && rate >= 0 && rate <= 1e9
}

// curve reads a number, or a dict of numbers by the time from which they hold. what describes those that read accepts.
func (s *scenario) curve(
	arg, name string, v starlark.Value, what string, read func(starlark.Value) (float64, bool),
) (c simulate.Curve, err error) {
	steps, ok := v.(*starlark.Dict)
	if !ok {
		steps = starlark.NewDict(1)
		_ = steps.SetKey(starlark.String("0s"), v) // it isn't frozen
	}
	for key, x := range steps.Entries() {
		text, _ := starlark.AsString(key)
		from, err := span.Parse(text)
		if err != nil || from < 0 {
			return nil, s.call.errorf(arg, `must give %q times such as "5m" as keys, not %s`, name, show(key))
		}
		value, ok := read(x)
		if !ok {
			return nil, s.call.errorf(arg, "must give %q %s, not %s", name, what, show(x))
		}
		c = append(c, simulate.Step{From: from, Value: value})
	}
	if len(c) == 0 {
		return nil, s.call.errorf(arg, `must give %q at least one time, as in {"0s": 100}`, name)
	}
	slices.SortFunc(c, func(a, b simulate.Step) int { return cmp.Compare(a.From, b.From) })
	for i := 1; i < len(c); i++ {
		if c[i].From == c[i-1].From {
			return nil, s.call.errorf(arg, "gives %q two numbers for the time %s", name, span.Format(c[i].From))
		}
	}
	return c, nil
}

// publishes reports whether a service has a published port or a route in any of the releases.
func (s *scenario) publishes(service string) bool {
	return slices.ContainsFunc(s.services(), func(svc *api.ServiceSpec) bool {
		isPublished := slices.ContainsFunc(svc.Ports, func(p *api.PortSpec) bool { return p.Publish > 0 })
		return svc.Name == service && (isPublished || len(svc.Routes) > 0)
	})
}

// addResponseFate sets how tasks answer the load of their service.
func (s *scenario) addResponseFate(arg, target string, apply func(*simulate.Fate)) error {
	if err := s.addFate(arg, target, allTasks, apply); err != nil {
		return err
	}
	if service := s.rules[len(s.rules)-1].service; s.play.Load[service] == nil {
		return s.call.errorf(arg, "names %q, but requests has no rate for service %q", target, service)
	}
	return nil
}

// readResponses reads latency and errors.
func (s *scenario) readResponses() error {
	if err := s.durations("latency", func(name string, d *time.Duration) error {
		if d == nil {
			return nil
		}
		return s.addResponseFate("latency", name, func(f *simulate.Fate) { f.Latency = *d })
	}); err != nil {
		return err
	}
	return s.call.entries("errors", func(name string, v starlark.Value) error {
		part, ok := starlark.AsFloat(v)
		if !ok || part < 0 || part > 1 {
			return s.call.errorf("errors", "must give %q a number from 0 to 1, not %s", name, show(v))
		}
		return s.addResponseFate("errors", name, func(f *simulate.Fate) { f.Failed = part })
	})
}
