package builtins

import (
	"fmt"
	"slices"

	"go.starlark.net/starlark"

	"orch/engine/api"
	"orch/engine/spec"
)

// replicasKind reads a count as int, and autoscale() as *Value.
var replicasKind = Kind{Name: "int or autoscale", Stub: "int | autoscale_", read: func(v starlark.Value) (any, error) {
	if x, ok := v.(*Value); ok && x.kind == "autoscale" {
		return x, nil
	}
	return countKind.read(v)
}}

// rateKind reads a number of requests per second, and keeps an int an int.
var rateKind = Kind{Name: "number", Stub: "float", read: func(v starlark.Value) (any, error) {
	if f, ok := starlark.AsFloat(v); ok && f >= 0.001 && f <= 1e9 {
		return v, nil
	}
	return nil, wrong("a number of requests per second from 0.001 to 1e9, such as 70", v)
}}

var autoscaleFunc = &Func{
	Name: "autoscale",
	Doc: "Lets the cluster set a service's number of tasks from its load, and put it to sleep while it is unused.\n" +
		"Pass it to service() as replicas. A policy is a function that returns the count. @orch//scaling.star has " +
		"by_requests, by_cpu, by_queue and by_clock; `orch doc NAME` describes each of them, and `orch doc s` " +
		"explains how to write your own. Without requests or policy, the service only sleeps and wakes. That is " +
		"all that a service with at_most_one can do, or one with a local volume that does not set copies.",
	Returns: "autoscale",
	Params: []Param{
		{Name: "min", Kind: countKind, Default: "1",
			Doc: "Lowest number of tasks. With 0, a service with a route or a published port sleeps until a request " +
				"arrives from outside the cluster, and one that others depend on sleeps and wakes with them. A " +
				"policy that follows a probe or the clock also wakes it. " +
				"Any other service has no tasks while its policy returns 0."},
		{Name: "max", Kind: countKind, Default: "None",
			Doc: "Highest number of tasks. Required with requests or policy; otherwise None means min, but at " +
				"least 1."},
		{Name: "requests", Kind: rateKind, Default: "None",
			Doc: `Requests per second that each task should get. Short for policy = by_requests with params = ` +
				`{"target": ...}. For a port of protocol "tcp", each connection counts as a request.`},
		{Name: "policy", Kind: policyRole.kind(), Default: "None",
			Doc: "Function that returns the count, defined as def NAME(s, ...) at the top level of a module."},
		{Name: "params", Kind: anyKind, Default: "None",
			Doc: "Dict of additional arguments for the policy. The values must be representable as JSON."},
		{Name: "down_after", Kind: durationKind, Default: `"5m"`,
			Doc: "The count only falls to the highest count that the policy has returned within this time."},
		{Name: "sleep_after", Kind: durationKind, Default: "None",
			Doc: "With min = 0: how long the service must be unused before it sleeps. None means 15m for a service " +
				"with a route or a published port; any other sleeps as soon as those that depend on it do. " +
				"`orch exec`, `orch cp` and `orch port-forward` count as use. " +
				"Background work and requests from inside the cluster don't."},
		{Name: "warm_up", Kind: durationKind, Default: `"30s"`,
			Doc: "How long a task must be ready before its CPU time counts in s.cpu()."},
		{Name: "ignore", Kind: list(textKind), Default: "[]",
			Doc: `Paths, such as "/health", for which GET and HEAD requests neither count nor wake the service. ` +
				"While it sleeps, they get status 200."},
	},
	Elsewhere: map[string]string{
		"cpu":          `use policy = by_cpu, params = {"target": CPUS}, from @orch//scaling.star`,
		"min_replicas": "use min",
		"max_replicas": "use max",
	},
	Example: `replicas = autoscale(min = 0, max = 20, requests = 70, sleep_after = "15m")`,
	build:   func(c *call) (starlark.Value, error) { return c.autoscale(), nil },
}

func (c *call) autoscale() *Value {
	a := &api.AutoscaleSpec{
		Min: int32(c.int("min")), Max: int32(c.int("max")), DownAfter: c.duration("down_after"),
		SleepAfter: c.duration("sleep_after"), WarmUp: c.duration("warm_up"), Ignore: c.strings("ignore"),
		Origin: c.origin(),
	}
	attrs := starlark.StringDict{"params": starlark.None}
	switch rate := get[starlark.Value](c, "requests"); {
	case c.has("requests") && c.has("policy"):
		c.errorf("policy", "give either requests or policy: a policy of your own can call by_requests(s, TARGET) "+
			"from @orch//scaling.star")
	case c.has("policy"):
		a.Policy, a.ParamsJson = c.function(policyRole)
		if c.has("params") {
			attrs["params"] = frozenJSON(a.ParamsJson)
		}
	case c.has("params"):
		c.errorf("params", "params are arguments of a policy: add policy = FUNCTION")
	case rate != nil:
		a.Policy, a.ParamsJson = spec.ByRequests, `{"target":`+rate.String()+"}"
	}
	if !c.has("max") {
		a.Max = max(a.Min, 1)
		if c.has("requests") || c.has("policy") {
			c.errorf("", "set max, the highest number of tasks that the policy may start")
		}
	}
	if !c.bad {
		if param, why := spec.AutoscaleConflict(a); why != "" {
			c.errorf(param, "%s", why)
		}
	}
	attrs["max"] = starlark.MakeInt(int(a.Max))
	return c.newValue("autoscale", fmt.Sprintf("%d to %d", a.Min, a.Max), a, attrs)
}

// setReplicas sets the count of a replicated service, or its autoscale.
func (c *call) setReplicas(s *api.ServiceSpec) {
	near := get[*Service](c, "near")
	switch v := get[*Value](c, "replicas"); {
	case v != nil:
		s.Autoscale = v.spec.(*api.AutoscaleSpec)
		s.Replicas = spec.FirstCount(s.Autoscale)
		c.bad = c.bad || v.bad // so that the stack doesn't report its errors again
	case near == nil || c.has("replicas"):
		s.Replicas = int32(c.int("replicas"))
	case near.spec.Autoscale != nil:
		c.errorf("near", "%q has autoscale(), so it has no fixed count to copy: set replicas, or use a sidecar() "+
			"for a program that each of its tasks needs", near.spec.Name)
	default:
		s.Replicas = near.spec.Replicas
	}
}

func hasMinZero(s *api.ServiceSpec) bool { return s.Autoscale != nil && s.Autoscale.Min == 0 }

// warnIfNeverSleeps warns about a min of 0 that the service can't reach.
func (b *stackBuilder) warnIfNeverSleeps(s *api.ServiceSpec, dependents []*api.ServiceSpec) {
	if !hasMinZero(s) {
		return
	}
	a := s.Autoscale
	for _, other := range dependents {
		if isAlwaysRunning(other) {
			b.warn(a.Origin, "service %q never sleeps, because %q needs it and is always running: let %[2]q sleep "+
				"too, with autoscale(min = 0), or set min = 1", s.Name, other.Name)
			return
		}
	}
	if spec.GetsRequests(s) || len(dependents) > 0 {
		return // a request or a dependent service wakes it
	}
	if a.Policy == "" {
		b.warn(a.Origin, "service %q never sleeps, because nothing could wake it: it has no route or published port, "+
			"and no service of the stack depends on it; add it to depends_on of the services that use it", s.Name)
	}
}

func isAlwaysRunning(s *api.ServiceSpec) bool {
	return s.Mode == api.ModeGlobal || (s.Replicas > 0 && !hasMinZero(s))
}

// warnIfNeverWakes warns about a service that uses the address of one that may be asleep.
func (b *stackBuilder) warnIfNeverWakes(s, target *api.ServiceSpec, origin, where string) {
	if s != target && hasMinZero(target) && !slices.Contains(spec.Needs(s), target.Name) {
		b.warn(origin, "service %q: %s uses the address of %q, which may be asleep, and requests from inside the "+
			"cluster don't wake it: add it to depends_on", s.Name, where, target.Name)
	}
}
