package playtest

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"go.starlark.net/starlark"
	"go.starlark.net/starlarkstruct"

	"orch/builtins"
	"orch/engine/api"
	"orch/engine/simulate"
	"orch/internal/span"
)

// readCapacity reads how many requests the tasks of services with autoscale can handle.
func (s *scenario) readCapacity() error {
	s.play.Capacity = map[string]float64{}
	err := s.call.entries("capacity", func(name string, v starlark.Value) error {
		if err := s.checkAutoscaled("capacity", name); err != nil {
			return err
		}
		rate, ok := asRate(v)
		if !ok || rate == 0 {
			return s.call.errorf("capacity", "must give %q a number of requests per second above 0, not %s",
				name, show(v))
		}
		s.play.Capacity[name] = rate
		return nil
	})
	if err != nil {
		return err
	}
	for _, svc := range s.services() {
		_, isGiven := s.play.Capacity[svc.Name]
		runsPolicy := s.play.Watch > 0 && svc.Autoscale.GetPolicy() != ""
		if runsPolicy && s.play.Load[svc.Name] != nil && !isGiven {
			return s.call.errorf("capacity", "must say how many requests per second one task of service %q "+
				"can handle: write capacity = {%q: 100}", svc.Name, svc.Name)
		}
	}
	return nil
}

// readValues reads what the probes of policies measure.
func (s *scenario) readValues() error {
	s.play.Values = map[string]simulate.Curve{}
	return s.call.entries("values", func(key string, v starlark.Value) (err error) {
		name, _, _ := strings.Cut(key, ":")
		if err := s.checkAutoscaled("values", name); err != nil {
			return err
		}
		s.play.Values[key], err = s.curve("values", key, v, "a number or None", asValue)
		return err
	})
}

func asValue(v starlark.Value) (float64, bool) {
	if v == starlark.None {
		return math.NaN(), true
	}
	value, ok := starlark.AsFloat(v)
	return value, ok && !math.IsNaN(value) && !math.IsInf(value, 0)
}

// services returns those of both releases.
func (s *scenario) services() []*api.ServiceSpec {
	return slices.Concat(s.play.Before.Spec.Services, s.play.After.Spec.Services)
}

// checkAutoscaled refuses services for which the simulation doesn't run autoscale.
func (s *scenario) checkAutoscaled(arg, service string) error {
	if err := s.checkService(arg, service); err != nil {
		return err
	}
	has := func(svc *api.ServiceSpec) bool { return svc.Name == service && svc.Autoscale != nil }
	if !slices.ContainsFunc(s.services(), has) {
		return s.call.errorf(arg, "names service %q, which has no autoscale()", service)
	}
	if s.play.Watch == 0 {
		return s.call.errorf(arg, `only has an effect while autoscale() runs: add a time such as watch = "30m"`)
	}
	return nil
}

// scalingValue returns the result of scaling(SERVICE) for a release that started at a time.
func scalingValue(c *call, s *simulate.Scaled, started time.Time) (starlark.Value, error) {
	if s == nil {
		return nil, fmt.Errorf(`scaling: service %s needs autoscale(), and t.simulate a time such as watch = "30m"`,
			c.value("service"))
	}
	changes := starlark.NewList(nil)
	for _, x := range s.Changes {
		changes.Append(starlarkstruct.FromStringDict(starlark.String("change"), starlark.StringDict{
			"at": seconds(x.At.AsTime().Sub(started)), "count": starlark.MakeInt(int(x.To)),
			"kind": starlark.String(x.Kind), "reason": starlark.String(x.Reason),
		}))
	}
	countAt := &method{name: "count_at", params: []param{{name: "time", position: true}}}
	countAt.do = func(_ *tester, c *call) (starlark.Value, error) {
		text, _ := starlark.AsString(c.value("time"))
		at, err := span.Parse(text)
		if err != nil || at < 0 || at > s.Took {
			return nil, c.errorf("time", `must be a time from "0s" to %q, where the simulation ends, not %s`,
				span.Format(s.Took), show(c.value("time")))
		}
		count := s.First
		for _, x := range s.Changes {
			if x.At.AsTime().Sub(started) <= at {
				count = x.To
			}
		}
		return starlark.MakeInt(int(count)), nil
	}
	return builtins.Frozen(starlarkstruct.FromStringDict(starlark.String("scaling"), starlark.StringDict{
		"changes": changes, "count": starlark.MakeInt(int(s.Last)), "count_at": countAt.builtin(nil),
		"peak": starlark.MakeInt(int(s.Peak)), "queued": seconds(s.Queued.Round(time.Millisecond)),
		"task_minutes": starlark.Float(math.Round(s.TaskMinutes*100) / 100),
	})), nil
}
