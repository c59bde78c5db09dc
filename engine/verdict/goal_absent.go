package verdict

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// absentNodeTimeout is how long a goal waits for an absent node, whose agent or runtime may only be restarting.
const absentNodeTimeout = time.Minute

var causesOfAbsence = []string{api.CauseNodeDown, api.CauseNodeFaulty, api.CauseNodeStopped, api.CauseNodePaused}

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
		isRecent := func(w nodeWait) bool { return now.Sub(w.start(out.heldSince)) < absentNodeTimeout }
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
	fact    // the service's own, or the one about the dependency that it waits for
}

// String returns the wait as a clause.
func (w nodeWait) String() string {
	if w.cause.Node == "" {
		return fmt.Sprintf("service %s is waiting for a node", w.service)
	}
	return fmt.Sprintf("service %s is waiting for node %q", w.service, w.cause.Node)
}

// start returns from when the wait counts. A node that is up may be about to start the task, so it gets the whole time.
func (w nodeWait) start(firstSeen time.Time) time.Time {
	if w.cause.Code == api.CauseNodeDown {
		return w.since.AsTime()
	}
	return firstSeen
}

// waitsForNodes returns the services that keep a goal pending if all of them wait for absent nodes, and otherwise nil.
func (s Standing) waitsForNodes() (waits []nodeWait) {
	if s.Result != GoalPending {
		return nil
	}
	if s.Stack.Outcome == "" {
		return s.rollbacksWaitingForNodes()
	}
	for _, svc := range s.Services {
		if svc.Result == GoalMet {
			continue
		}
		health := svc.Status.GetHealth()
		why, isAbsence := s.absenceBehind(health.GetCause(), health.GetSince())
		if !isAbsence {
			return nil
		}
		// Such a service converges without its absent nodes, but its tasks on the others may still start or stop.
		hasOtherNodes := 0 < svc.Status.AwaitingNodes && svc.Status.AwaitingNodes < svc.Status.Want
		if hasOtherNodes && !s.TasksOnly {
			continue
		}
		waits = append(waits, nodeWait{svc.Status.Name, why})
	}
	return waits
}

// rollbacksWaitingForNodes is waitsForNodes for a release in progress. An update fails by itself after a while, but a
// rollback has nothing to return to, and waits until the node is back.
func (s Standing) rollbacksWaitingForNodes() (waits []nodeWait) {
	for _, svc := range s.Services {
		change := svc.Status.GetChange()
		if change.GetState() == api.ChangeProgressing {
			return nil // the command follows what can be done without the node
		}
		r := svc.Status.Rollout
		isRollingBack := state.IsGoingBack(r) && r.Outcome == ""
		if svc.Result == GoalMet || !isRollingBack || change.GetState() != api.ChangeBlocked {
			continue
		}
		why, isAbsence := s.absenceBehind(change.Cause, change.Since)
		if !isAbsence {
			return nil
		}
		waits = append(waits, nodeWait{svc.Status.Name, why})
	}
	return waits
}

// absenceBehind follows a cause to the dependency that it names, if any, and reports whether it ends at an absent node.
func (s Standing) absenceBehind(cause *api.VerdictCause, since *timestamppb.Timestamp) (why fact, isAbsence bool) {
	why = fact{cause, since}
	for _, other := range s.Stack.Services {
		if spec.ServiceID(s.Stack.Stack, other.Name) == cause.GetDependency() {
			why = fact{other.GetHealth().GetCause(), other.GetHealth().GetSince()}
		}
	}
	return why, slices.Contains(causesOfAbsence, why.cause.GetCode())
}
