package rollout

import (
	"errors"
	"fmt"

	"orch/engine/api"
	"orch/engine/spec"
)

// Question is everything that a strategy's next op depends on. It holds neither the time nor
// anything that changes during the rollout, so that the same question has the same answer on any
// engine.
type Question struct {
	// Rollout is the record. Policy (strategy, params), From, To and ApiVersion are used of it, and
	// Id to name it; its own journal isn't.
	Rollout *api.Rollout
	// Journal holds the results of the strategy's ops so far, without the engine's own. The first
	// op is "begin", which pins slots, replicas, nodes and places; all have ended.
	Journal []*api.Op
	// Bundle contains the strategy; nil: it is the library's.
	Bundle *api.Bundle
	// ParamsJson are the parameters with which the bundle was evaluated for the release.
	ParamsJson string
	// Alert is set if the function belongs to an alert. Its ops are "check", and finally "succeed" or "fail".
	Alert bool
	// Scale is set if the function is a policy of autoscale. Its ops are "check", whose result has the probe's value in
	// its only sample, and finally "succeed" with the count and the reason.
	Scale *api.ScaleInput
}

// Strategy returns the op that comes after those in the journal, with its kind and the other fields that api.Op leaves
// to strategies. Any error but ErrPending freezes the rollout until an operator resumes it. Package control asks again
// after ErrUnavailable, and only passes it on once several tries have failed.
type Strategy interface {
	Next(Question) (*api.Op, error)
}

// ErrPending means that the answer isn't known yet: ask again once notified.
var ErrPending = errors.New("the strategy is being asked")

// ErrUnavailable means that the strategy couldn't be asked, and isn't to blame: ask again.
var ErrUnavailable = errors.New("cannot ask the strategy")

// ErrUnasked is an ErrUnavailable of an engine whose host didn't let the strategy's process start or
// compute: the strategy isn't to blame, however often that happens.
var ErrUnasked = fmt.Errorf("%w: the engine can't run its process", ErrUnavailable)

// Prober runs probes. The sample of a key never changes once it is known; nil: it is pending, ask
// again once notified.
type Prober interface {
	Probe(key string, ask ProbeOf) *api.Sample
}

// ProbeOf is a probe with the service and tasks that it is about.
type ProbeOf struct {
	Probe   *api.Probe
	Service string   // id
	Tasks   []string // ids of ready tasks of the new version, for exec
	Count   *Count   // only for a probe of type count
	Visit   *Visit   // only for a probe of type visit
	Memory  *Memory  // only for a probe of type room
}

// Library is the strategy of stored policies that don't name one.
const Library = spec.Rolling

// APIVersion is the version of the ops that this engine knows. Version 2 has added the op snapshot; rollouts that
// don't declare one still have version 1.
const APIVersion = 2

// MaxOps is how many ops a rollout may take.
const MaxOps = 4096
