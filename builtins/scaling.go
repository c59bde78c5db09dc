package builtins

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"

	"go.starlark.net/starlark"

	"orch/engine/api"
	"orch/engine/spec/hours"
	"orch/internal/span"
)

// Scaling is s, the first argument of a policy of autoscale, for one call of it. The values of probes come from the
// journal of Replay. It only reads Input.
type Scaling struct {
	Replay *Replay
	Input  *api.ScaleInput
	// During is set to the last hours that the policy has asked about.
	During string
}

var _ starlark.HasAttrs = (*Scaling)(nil)

func (s *Scaling) String() string        { return "<load of " + s.Replay.rollout.ServiceId + ">" }
func (s *Scaling) Type() string          { return "s" }
func (s *Scaling) Freeze()               {}
func (s *Scaling) Truth() starlark.Bool  { return true }
func (s *Scaling) Hash() (uint32, error) { return 0, errors.New("s can't be a key") }

// AttrNames implements starlark.HasAttrs.
func (s *Scaling) AttrNames() []string { return Attributes("s") }

// Attr implements starlark.HasAttrs.
func (s *Scaling) Attr(name string) (starlark.Value, error) {
	load := s.Input.Load
	switch name {
	case "service":
		return s.Replay.Attr(name)
	case "count":
		return starlark.MakeInt(int(s.Input.Count)), nil
	case "ready":
		return starlark.MakeInt(int(s.Input.Ready)), nil
	case "min":
		return starlark.MakeInt(int(s.Input.Min)), nil
	case "max":
		return starlark.MakeInt(int(s.Input.Max)), nil
	case "queue":
		return starlark.MakeInt(int(math.Round(api.MeanLoad(load.GetQueue(), api.LoadInterval)))), nil
	case "requests":
		return mean(requestsFunc, load.GetRequests()), nil
	case "in_flight":
		return mean(inFlightFunc, load.GetInFlight()), nil
	case "cpu":
		return mean(cpuFunc, load.GetCpus()), nil
	case "value":
		return valueFunc.builtinFor(s.value), nil
	case "during":
		return duringFunc.builtinFor(s.during), nil
	}
	return nil, noAttribute("s", name, nil, s.AttrNames())
}

// mean returns a method of s that averages one list of the load over a window.
func mean(f *Func, list []float32) *starlark.Builtin {
	return f.builtinFor(func(c *call) (starlark.Value, error) {
		window := c.duration("window").AsDuration()
		if window > api.MaxLoadWindow {
			c.errorf("window", "window is %s, but a policy can look back %s at most: shorten it, and use down_after "+
				"to keep tasks for longer", span.Format(window), span.Format(api.MaxLoadWindow))
		}
		if c.bad {
			return nil, ErrReported
		}
		return starlark.Float(api.MeanLoad(list, window)), nil
	})
}

func (s *Scaling) value(c *call) (starlark.Value, error) {
	probe := specOf[*api.Probe](c, "probe")
	if probe.GetType() == api.ProbeCompare {
		c.errorf("probe", "probe.compare compares the two versions of a rollout: use probe.traffic")
	}
	journaled, err := s.Replay.recorded(c, &api.Op{Kind: api.OpCheck, Probe: probe})
	if err != nil {
		return nil, err
	}
	if len(journaled.Samples) != 1 || journaled.Samples[0].Value == nil {
		return nil, errors.New("the journal has no value for the probe")
	}
	return starlark.Float(*journaled.Samples[0].Value), nil
}

func (s *Scaling) during(c *call) (starlark.Value, error) {
	if c.bad {
		return nil, ErrReported
	}
	h, err := parseHours(c.str("hours"))
	if err != nil {
		return nil, err
	}
	s.During = c.str("hours")
	// A policy has no clock, so the end of the measured load stands for the present. After only returns that same time
	// if it is within the hours.
	now := s.Input.Load.GetUntil().AsTime()
	return starlark.Bool(h.After(now, 0).Equal(now)), nil
}

// cachedHours is how many texts parsedHours holds.
const cachedHours = 256

// parsedHours saves a policy from reading its time zone from disk in every call.
var parsedHours struct {
	mu     sync.Mutex
	byText map[string]*hours.Hours
}

func parseHours(text string) (*hours.Hours, error) {
	parsedHours.mu.Lock()
	defer parsedHours.mu.Unlock()
	if h := parsedHours.byText[text]; h != nil {
		return h, nil
	}
	h, err := hours.Parse(text)
	if err != nil {
		return nil, err
	}
	if parsedHours.byText == nil || len(parsedHours.byText) == cachedHours {
		parsedHours.byText = map[string]*hours.Hours{}
	}
	parsedHours.byText[text] = h
	return h, nil
}

// PolicyResult returns what a policy has returned as an op: "succeed" with the count and the reason.
func PolicyResult(f *starlark.Function, result starlark.Value) (*api.Op, error) {
	refuse := func(what, way string) (*api.Op, error) {
		return nil, fmt.Errorf("policy %s returned %s: %s", f.Name(), what, way)
	}
	const shape = `return a count, or a count and a reason as in (3, "why")`
	count, reason := result, ""
	if pair, ok := result.(starlark.Tuple); ok {
		if len(pair) != 2 {
			return refuse(fmt.Sprintf("a tuple of length %d", len(pair)), shape)
		}
		text, ok := pair[1].(starlark.String)
		if !ok {
			return refuse(show(pair[1])+" as its reason", shape)
		}
		count, reason = pair[0], strings.ToValidUTF8(string(text[:min(len(text), maxEventText)]), "?")
	}
	switch n, isNumber := starlark.AsFloat(count); {
	case count == starlark.None:
		return refuse("None", "every path must "+shape)
	case !isNumber:
		return refuse(show(count), shape)
	case math.IsNaN(n):
		return refuse("nan", "check its arithmetic, and "+shape)
	case n < 0:
		return refuse(show(count), "a count can't be negative; use max(COUNT, 0)")
	case n > math.MaxInt32:
		return refuse(show(count), "that is too large for a count; return s.max for as many tasks as are allowed")
	case n != math.Trunc(n):
		return refuse(show(count), "a count is a whole number; round it up with math.ceil()")
	default:
		reason = cmp.Or(reason, fmt.Sprintf("%s returned %d", f.Name(), int32(n)))
		return &api.Op{Kind: api.OpSucceed, Count: int32(n), Reason: reason}, nil
	}
}
