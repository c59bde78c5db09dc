package verdict

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
)

// absentNodeTimeout is how long a goal waits for an absent node, whose agent or runtime may only be restarting.
const absentNodeTimeout = time.Minute

var causesOfAbsence = []string{api.CauseNodeDown, api.CauseNodeFaulty, api.CauseNodeStopped}

// GiveUpOnAbsentNodes returns a goal that also fails if it only waits for absent nodes. The cluster keeps waiting for
// them, but a command would only run into its timeout.
func GiveUpOnAbsentNodes(goal StackGoal) StackGoal {
	return func(previous Standing, s *api.StackStatus, now time.Time) Standing {
		out := goal(previous, s, now)
		waits := out.waitsForNodes()
		if len(waits) == 0 {
			return out
		}
		out.heldSince = cmp.Or(previous.heldSince, now)
		isRecent := func(w nodeWait) bool { return now.Sub(w.since(out.heldSince)) < absentNodeTimeout }
		if slices.ContainsFunc(waits, isRecent) {
			return out
		}
		out.Result = GoalFailed
		for _, w := range waits {
			out.AbsentNodes = append(out.AbsentNodes, w.String())
		}
		return out
	}
}

// nodeWait is a service that waits for an absent node.
type nodeWait struct {
	service string
	health  *api.HealthVerdict // its own, or that of the dependency that it waits for
}

// String returns the wait as a clause.
func (w nodeWait) String() string {
	if w.health.Cause.Node == "" {
		return fmt.Sprintf("service %s is waiting for a node", w.service)
	}
	return fmt.Sprintf("service %s is waiting for node %q", w.service, w.health.Cause.Node)
}

// since returns from when the wait counts. A node that is up may be about to start the task, so it gets the whole time.
func (w nodeWait) since(firstSeen time.Time) time.Time {
	if w.health.Cause.Code == api.CauseNodeDown {
		return w.health.Since.AsTime()
	}
	return firstSeen
}

// waitsForNodes returns the services that keep a goal pending if all of them wait for absent nodes, and otherwise nil.
func (s Standing) waitsForNodes() (waits []nodeWait) {
	if s.Result != GoalPending || s.Stack.Outcome == "" { // a release in progress comes to an end by itself
		return nil
	}
	for _, svc := range s.Services {
		if svc.Result == GoalMet {
			continue
		}
		health := healthBehind(s.Stack, svc.Status)
		if !slices.Contains(causesOfAbsence, health.GetCause().GetCode()) {
			return nil
		}
		waits = append(waits, nodeWait{svc.Status.Name, health})
	}
	return waits
}

// healthBehind returns the health of the dependency that a service waits for, or else its own.
func healthBehind(stack *api.StackStatus, svc *api.ServiceStatus) *api.HealthVerdict {
	for _, other := range stack.Services {
		if spec.ServiceID(stack.Stack, other.Name) == svc.GetHealth().GetCause().GetDependency() {
			return other.GetHealth()
		}
	}
	return svc.GetHealth()
}
