package scale

import (
	"fmt"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

const (
	// defaultSleepAfter is how long a service that gets requests stays awake without any, unless it says otherwise.
	defaultSleepAfter = 15 * time.Minute
	// downNodeTimeout is how long a node that is down keeps counts from falling. It may only be cut off from the
	// engines, and still get requests; but one dead host must not stop all scaling for good.
	downNodeTimeout = 10 * time.Minute
	// wakingSet is the command set since which agents count load and wake services.
	wakingSet = 11
)

// Situation is what the state says about a service with autoscale.
type Situation struct {
	Service      string // id
	Spec         *api.AutoscaleSpec
	Count, Ready int32
	IsPinned     bool
	GetsRequests bool // see spec.GetsRequests
	IsDependency bool // other services depend on it, or run near it
	IsNeeded     bool // one of them has tasks, or is to have some
	IsFailing    bool // a task keeps failing or has no node, even if an older one serves in its place
	HasAlert     bool // api.PolicyAlert is raised
	// WhyNotDown and WhyNotUp say why the count may not fall or rise now; "": it may.
	WhyNotDown, WhyNotUp string

	// The state doesn't have the rest, so the caller of SituationOf adds it.
	HasTunnel bool   // an operator has a tunnel to one of its tasks, or is opening one
	ProbedBy  string // id of a service whose policy probes it; see Probers
}

// SituationOf returns the situation of a service with autoscale.
func SituationOf(v state.View, svc *api.Service, now time.Time) Situation {
	sit := Situation{
		Service: svc.Id, Spec: svc.Spec.Autoscale, Count: state.Replicas(svc), IsPinned: state.IsPinned(svc),
		GetsRequests: spec.GetsRequests(svc.Spec), IsDependency: len(v.Needing(svc.Id)) > 0,
		WhyNotDown: whyNotDown(v, svc, now),
		HasAlert:   slices.ContainsFunc(svc.Alerts, func(a *api.Alert) bool { return a.Name == api.PolicyAlert }),
	}
	// WhyAwake covers the dependents that are to have tasks. A dependent whose last task still drains counts too.
	sit.IsNeeded = v.WhyAwake(svc) != nil || hasLiveDependent(v, svc.Id, map[string]bool{})
	for slot, tasks := range v.SlotTasks(svc.Id) {
		if isReadyReplica(v, slot, tasks) {
			sit.Ready++
		}
		sit.IsFailing = sit.IsFailing || hasFailingTask(v, svc, tasks)
		if slices.ContainsFunc(tasks, waitsForRoom) {
			sit.WhyNotUp = "tasks are waiting for a node with room"
		}
	}
	return sit
}

// isReadyReplica reports whether a slot is regular, and either serves or has a twin that serves in its place.
func isReadyReplica(v state.View, slot *api.Slot, tasks []*api.Task) bool {
	standing := state.StandingOf(slot, tasks, v.Node)
	if standing.Role != state.SlotRegular {
		return false
	}
	if standing.Serving >= state.ServingReachable {
		return true
	}
	twinID := state.OtherKey(slot.Id)
	twin := state.StandingOf(v.Slot(twinID), v.TasksIn(twinID), v.Node)
	return twin.Role == state.SlotStandingIn && twin.Serving >= state.ServingReachable
}

// hasLiveDependent reports whether a service that needs another one still has tasks, such as those that drain. It looks
// past dependents without tasks, as a server may depend on its database only through the job that migrates it.
func hasLiveDependent(v state.View, service string, seen map[string]bool) bool {
	seen[service] = true
	for _, dependent := range v.Needing(service) {
		if len(v.LiveByNode(dependent.Id)) > 0 {
			return true
		}
		// An idle dependent is removed, stopped or scaled to 0, so the chain of needs ends there.
		if !seen[dependent.Id] && !v.Idle(dependent) && hasLiveDependent(v, dependent.Id, seen) {
			return true
		}
	}
	return false
}

// hasFailingTask reports whether one of a slot's tasks keeps failing or has no node, so that the service might not wake
// from a sleep.
func hasFailingTask(v state.View, svc *api.Service, tasks []*api.Task) bool {
	for _, t := range tasks {
		if !state.Wanted(t) || state.Ready(t) {
			continue
		}
		if t.Failures > 0 {
			return true
		}
		if t.NodeId == "" && !servesOnDrainedNode(v, svc, tasks) {
			return true
		}
	}
	return false
}

// servesOnDrainedNode reports whether a slot's task only has a successor because its node is drained. The service would
// wake on that node again (engine/control/sleep.go), so it may sleep although the successor has nowhere to go.
func servesOnDrainedNode(v state.View, svc *api.Service, tasks []*api.Task) bool {
	return slices.ContainsFunc(tasks, func(t *api.Task) bool {
		if !state.IsServingReachable(t) || t.Version != svc.Version {
			return false
		}
		n := v.Node(t.NodeId)
		return n.GetAvailability() == api.NodeDrain && !n.DrainStops && spec.Fits(svc.Spec, n)
	})
}

// ServingTasks returns the ids of the tasks in which the probes of a service's policy may run.
func ServingTasks(v state.View, service string) (ids []string) {
	for t := range v.EachTaskOf(service) {
		if state.IsServingReachable(t) {
			ids = append(ids, t.Id)
		}
	}
	return ids
}

func waitsForRoom(t *api.Task) bool {
	return state.Wanted(t) && t.NodeId == "" && phrase.IsNoNodeFits(t.Wait.GetReasonPhrase())
}

func whyNotDown(v state.View, svc *api.Service, now time.Time) string {
	if v.IsReleasing(svc) {
		return "a release or a rollout hasn't finished"
	}
	if v.NodesDown() > 0 { // saves reading all nodes
		for _, n := range v.Nodes() {
			if n.Status == api.NodeDown && now.Sub(n.StatusSince.AsTime()) < downNodeTimeout {
				return fmt.Sprintf("node %s is down, and may still get requests", n.Name)
			}
		}
	}
	if spec.HasWritableConfig(svc.Spec.Task) && v.Stack(svc.Stack).GetSelfHealing() {
		for t := range v.EachTaskOf(svc.Id) {
			if files := v.WrittenFilesKept(t, svc.Spec.Task); len(files) > 0 {
				return fmt.Sprintf("%s has changed %s, which would be lost with it", t.SlotId, files[0])
			}
		}
	}
	if n := oldAgent(v); n != nil {
		return fmt.Sprintf("node %s runs a version of orch that doesn't report load", n.Name)
	}
	return ""
}

// oldAgent returns a node that is up, but neither counts load nor wakes services, or nil. A node without facts has yet
// to report its version, and doesn't count.
func oldAgent(v state.View) *api.Node {
	for _, n := range v.NodesBefore(wakingSet) {
		if n.Status == api.NodeUp && n.Facts != nil {
			return n
		}
	}
	return nil
}

// ReportingNodes returns the nodes that can be asked for their load.
func ReportingNodes(v state.View) []*api.Node {
	return slices.DeleteFunc(v.Nodes(), func(n *api.Node) bool {
		return n.Status != api.NodeUp || n.Facts.GetCommandSet() < wakingSet
	})
}

// CanSleep reports whether the service goes to sleep when it is unused, to be woken by a request or a dependent.
// A service with a min of 0 that nothing could wake never sleeps: its count is 0 only when its policy wishes for that.
func (sit Situation) CanSleep() bool {
	return sit.Spec.Min == 0 && (sit.GetsRequests || sit.IsDependency)
}

// AsksPolicy reports whether a decision needs the policy's wish.
func (sit Situation) AsksPolicy() bool {
	switch {
	case sit.Spec.Policy == "":
		return false
	case sit.Count == 0 && sit.IsPinned:
		return false
	case sit.IsAsleep() && sit.Spec.Policy == spec.ByRequests:
		return false // a request wakes the service without its policy
	}
	return true
}

// IsAsleep reports whether the service can sleep, and has no tasks now.
func (sit Situation) IsAsleep() bool { return sit.Count == 0 && sit.CanSleep() }

// mustKeepATask reports whether the count may not fall to 0. For a service that isn't healthy, that would hide the
// fault.
func (sit Situation) mustKeepATask() bool {
	isInUse := sit.IsNeeded || sit.HasTunnel || sit.ProbedBy != ""
	isUnhealthy := sit.Ready < sit.Count || sit.IsFailing
	return isInUse || isUnhealthy
}

// sleepAfter returns how long the service stays awake without use. If it gets no requests, the default is 0, so that it
// sleeps as soon as its dependents do.
func (sit Situation) sleepAfter() time.Duration {
	if sit.Spec.SleepAfter == nil && sit.GetsRequests {
		return defaultSleepAfter
	}
	return sit.Spec.SleepAfter.AsDuration()
}

func (sit Situation) downAfter() time.Duration { return sit.Spec.DownAfter.AsDuration() }
