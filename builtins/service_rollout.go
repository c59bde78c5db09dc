package builtins

import (
	"cmp"
	"strconv"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/spec"
)

// This file turns a rollout(), or its absence, into the update and rollback policies of one service.

// restrictToRollback refuses and clears the fields that a rollback policy can't have:
// the engine itself rolls back, without a strategy.
func (c *call) restrictToRollback(given *Value, r *api.RolloutPolicy) {
	for _, field := range []struct {
		name  string
		given bool
	}{
		// Strategy is always set, if only to the default. A strategy from the playbook has params, at least "{}".
		{"strategy", r.ParamsJson != ""},
		{"before", len(r.Before) > 0},
		{"after", len(r.After) > 0},
		{"supersede", r.Supersede != ""},
		{"snapshot", len(r.Snapshot) > 0},
	} {
		if field.given {
			c.errorf("rollback", "a rollback takes no %s (%s): the engine itself carries it out", field.name, given.at)
		}
	}
	r.Strategy = ""
	r.ParamsJson = ""
	r.Before = nil
	r.After = nil
	r.Supersede = ""
	r.Snapshot = nil
	r.FixedParallelism = false
	if r.OnFailure == api.OnFailureRollback {
		if given.isPassed("on_failure") { // otherwise "rollback" is merely the default of rollout()
			c.errorf("rollback", `a rollback is never rolled back: use on_failure = "pause" or "continue"`)
		}
		r.OnFailure = api.OnFailurePause
	}
}

// rolloutOf returns the service's policy for "update" or "rollback", with its
// order decided.
func (c *call) rolloutOf(name string, s *api.ServiceSpec) *api.RolloutPolicy {
	v := get[*Value](c, name)
	if v == nil && name == "rollback" {
		return rollbackOf(s.Update)
	}
	order := defaultOrder(s)
	if v == nil {
		return defaultUpdate(order)
	}
	// Several services may share one rollout(), so each decides the order in a copy.
	g := v.spec.(*api.RolloutPolicy)
	r := &api.RolloutPolicy{
		Strategy: g.Strategy, ParamsJson: g.ParamsJson, Before: g.Before, After: g.After, Snapshot: g.Snapshot,
		Parallelism: g.Parallelism, Delay: g.Delay, Order: g.Order, Monitor: g.Monitor, Deadline: g.Deadline,
		MinAvailable: g.MinAvailable, MaxSurge: g.MaxSurge, MaxFailureRatio: g.MaxFailureRatio,
		OnFailure: g.OnFailure, Supersede: g.Supersede, Origin: g.Origin, FixedParallelism: g.FixedParallelism,
	}
	if name == "rollback" {
		c.restrictToRollback(v, r)
	}
	if forbidsSurge(r) {
		if r.Order == api.OrderStartFirst {
			c.errorf(name, "max_surge = %s leaves no room for a new task beside the old one, which order = "+
				"\"start-first\" requires: use \"stop-first\", or allow 1", r.MaxSurge)
		}
		order = stopFirst
	}
	switch {
	case r.Order == "" && name == "rollback":
		r.Order = s.Update.Order
		r.OverlapIfUnwritten = s.Update.OverlapIfUnwritten && order == stopFirstIfWritten
	case r.Order == "", r.Order == orderIfServing:
		order.applyTo(r) // until stack() finds that the service has no clients
	case r.Order == api.OrderStartFirst && len(s.Task.HostPorts) > 0:
		why := `it has ports with mode = "host"`
		if s.Task.Runtime == api.RuntimeProcess {
			why = "a process listens on its host's own ports"
		}
		c.errorf(name, `order = "start-first" can't work here: %s, so port %d stays taken until the old task has `+
			`stopped; use "stop-first"`, why, s.Task.HostPorts[0].Port)
	}
	c.checkMinAvailable(name, s, r)
	return r
}

// updateOrder is the order that a service gets if its playbook leaves the choice to orch.
type updateOrder int

const (
	startFirst updateOrder = iota
	stopFirst
	// stopFirstIfWritten is stop-first, but lets the engine start the new task first if the service only mounts
	// folders of its Compose project, and no task has written to them.
	stopFirstIfWritten
)

func defaultOrder(s *api.ServiceSpec) updateOrder {
	if len(s.Task.HostPorts) > 0 || s.AtMostOne {
		return stopFirst
	}
	if spec.WhyExclusive(s.Task) == "" {
		return startFirst
	}
	if spec.HasComposeSemantics(s) {
		return stopFirstIfWritten
	}
	return stopFirst
}

// name returns the order as a policy has it.
func (o updateOrder) name() string {
	if o == startFirst {
		return api.OrderStartFirst
	}
	return api.OrderStopFirst
}

func (o updateOrder) applyTo(r *api.RolloutPolicy) {
	r.Order = o.name()
	r.OverlapIfUnwritten = o == stopFirstIfWritten
}

// defaultUpdate returns the policy of a service without the argument update. The caller must not change it.
func defaultUpdate(order updateOrder) *api.RolloutPolicy {
	r := sharedRollouts[order.name()]
	if order == stopFirstIfWritten {
		r = proto.CloneOf(r)
		order.applyTo(r)
	}
	return r
}

// forbidsSurge reports whether max_surge is 0 or "0%".
func forbidsSurge(r *api.RolloutPolicy) bool {
	extraTasks, err := spec.Amount(r.MaxSurge, 100) // of 100 tasks, no other percentage rounds to zero
	return r.MaxSurge != "" && err == nil && extraTasks == 0
}

// checkMinAvailable refuses the order stop-first if min_available lets no task stop.
func (c *call) checkMinAvailable(name string, s *api.ServiceSpec, r *api.RolloutPolicy) {
	if !spec.LetsNoTaskStop(s, r) {
		return
	}
	why := `order = "stop-first"`
	if exclusive := spec.WhyExclusive(s.Task); exclusive != "" {
		why = "since " + exclusive + ", it"
	} else if len(s.Task.HostPorts) > 0 {
		why = "since it has fixed ports of its host, it"
	}
	when := ""
	if s.Autoscale != nil {
		when = " when autoscale has lowered the count to " + strconv.Itoa(int(s.Replicas))
	}
	c.errorf(name, "min_available = %s lets no task stop%s, but %s stops the old task before the new one starts: "+
		"allow one less", r.MinAvailable, when, why)
}

// sharedRollouts has rollout() without arguments, by order, and sharedRollbacks
// the rollback policies for these. Specs share them, so they must not be changed.
var sharedRollouts, sharedRollbacks = map[string]*api.RolloutPolicy{}, map[string]*api.RolloutPolicy{}

// strategyRollback is the parallelism of rollbacks for a service whose update has
// a strategy, and so no parallelism.
const strategyRollback = "25%"

// rollbackOf returns the default rollback policy: in the order and the batches of
// the update, without monitoring tasks of a version that is known to be good.
func rollbackOf(update *api.RolloutPolicy) *api.RolloutPolicy {
	if update == sharedRollouts[update.Order] {
		return sharedRollbacks[update.Order]
	}
	return &api.RolloutPolicy{
		Parallelism: cmp.Or(update.Parallelism, strategyRollback), Delay: durationpb.New(0), Order: update.Order,
		Monitor: durationpb.New(0), OnFailure: api.OnFailurePause, OverlapIfUnwritten: update.OverlapIfUnwritten,
	}
}

func init() {
	for _, order := range []string{"start-first", "stop-first"} {
		sharedRollouts[order] = &api.RolloutPolicy{
			Strategy: DefaultStrategy, Parallelism: "1", Delay: durationpb.New(0), Order: order,
			Monitor: durationpb.New(10 * time.Second), OnFailure: api.OnFailureRollback,
		}
		sharedRollbacks[order] = &api.RolloutPolicy{
			Parallelism: "1", Delay: durationpb.New(0), Order: order,
			Monitor: durationpb.New(0), OnFailure: api.OnFailurePause,
		}
	}
}
