package verdict

import (
	"cmp"
	"fmt"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state/phrase"
)

// StackGoal is what a command waits for after it has changed a stack. It gets its own previous result, which is the
// zero value at first. The result may depend on the time, so the same status may have to be judged again.
type StackGoal func(previous Standing, s *api.StackStatus, now time.Time) Standing

// Released is the goal that the release in a status has succeeded, and that all services run what it declares.
func Released(_ Standing, s *api.StackStatus, _ time.Time) Standing {
	out := Standing{Result: resultOf(s.Converged, s.Failed), Stack: s, Reason: s.Reason}
	for _, svc := range s.Services {
		standing := standingAsReported(svc)
		standing.Reason = OwnReason(s, svc)
		out.Services = append(out.Services, standing)
	}
	return out
}

// RunsAsDeclared is the goal that one service runs what is declared, whatever has become of its stack's release.
func RunsAsDeclared(s *api.ServiceStatus) GoalResult { return resultOf(s.Converged, s.Failed) }

// Started is the goal of a stack that was just started. If its newest release had failed or was rolled back before
// that, only the tasks count. The stack still reports that outcome, which would otherwise fail the start at once.
func Started(previous Standing, s *api.StackStatus, now time.Time) (out Standing) {
	first := cmp.Or(previous.first, s)
	hadFailed := first.Outcome == api.OutcomeRolledBack || first.Outcome == api.OutcomeFailed
	isOvertaken := s.Release != first.Release || s.Stopped || s.Removed // by another command, since the start
	if hadFailed && !isOvertaken {
		out = startedAfterFailure(s)
	} else {
		out = Released(previous, s, now)
	}
	out.first = first
	return out
}

func startedAfterFailure(s *api.StackStatus) Standing {
	out := Standing{Result: GoalMet, Stack: s, TasksOnly: true}
	out.Reason = fmt.Sprintf("release %d %s earlier: `orch status %s` says why",
		s.Release, phrase.Outcome(s.Outcome), s.Stack)
	for _, svc := range s.Services {
		standing := standingOfTasks(s, svc)
		// As at any start, a task may need several attempts, so a failure doesn't end the wait.
		if svc.State == api.OutcomeRolledBack && standing.Result != GoalMet {
			standing = ServiceStanding{Status: svc, Activity: api.ServiceStarting, Reason: svc.LastFailure}
		}
		out.Result = out.Result.and(standing.Result)
		out.Services = append(out.Services, standing)
	}
	return out
}

// Pins are services of a stack whose counts were pinned or unpinned. That is no release, so the engine doesn't judge
// their new tasks, and how the stack's last release has ended says nothing about them.
type Pins struct {
	Release  uint64                                 // that has scaled other services in the same request; 0: none
	Services map[string]*api.InspectServiceResponse // as they were before, by name
}

// Reached is the goal that the services have their tasks, and that new ones have lasted for the `monitor` of their
// update policy, as in a release. If the request has a release, that has to succeed too.
func (p Pins) Reached(previous Standing, s *api.StackStatus, now time.Time) Standing {
	out := p.apartFromPins(s, now)
	if s.Stopped || s.Removed {
		return out
	}
	out.readySince = map[string]time.Time{}
	for i, svc := range out.Services {
		name := svc.Status.Name
		before := p.Services[name]
		if before == nil {
			continue
		}
		standing := standingOfTasks(s, svc.Status)
		hasNewTasks := svc.Status.Want > before.Status.GetReady()
		if standing.Result == GoalMet && hasNewTasks {
			out.readySince[name] = cmp.Or(previous.readySince[name], now)
			until := out.readySince[name].Add(before.Service.GetSpec().GetUpdate().GetMonitor().AsDuration())
			if now.Before(until) {
				standing.Result = GoalPending
				standing.MonitoredUntil = timestamppb.New(until)
			}
		}
		out.Result = out.Result.and(standing.Result)
		out.Services[i] = standing
	}
	return out
}

// apartFromPins returns the standing of the request before its pinned services are judged.
func (p Pins) apartFromPins(s *api.StackStatus, now time.Time) Standing {
	switch {
	case p.Release > 0:
		return Released(Standing{}, s, now)
	case s.Removed:
		return Standing{Result: GoalFailed, Stack: s, TasksOnly: true, Reason: "it was removed"}
	case s.Stopped:
		return Standing{Result: GoalFailed, Stack: s, TasksOnly: true, Reason: "it was stopped"}
	}
	out := Standing{Result: GoalMet, Stack: s, TasksOnly: true}
	for _, svc := range s.Services {
		if p.Services[svc.Name] != nil {
			out.Services = append(out.Services, ServiceStanding{Status: svc})
		}
	}
	return out
}
