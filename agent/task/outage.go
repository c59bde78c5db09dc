package task

import (
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

// Signs are what an agent can find out about a started task without its runtime.
type Signs struct {
	Alive   bool // its first process exists
	Died    bool // that process existed during the outage, and has ended
	Answers bool // one of its HTTP or TCP checks succeeds
	Fails   bool // one of them has failed as often as it allows
	ToStop  bool // the engine wants it to stop
}

// Runs reports whether the signs show that the task still runs.
func (s Signs) Runs() bool {
	switch {
	case s.Died:
		return false
	case s.Alive && s.ToStop:
		return true // a stop-first successor has to wait for its end
	case s.Fails:
		return false // a container blocks, for example, once Docker has stopped reading its output
	}
	return s.Alive || s.Answers
}

// Outage describes a task whose runtime doesn't answer. The zero value is no outage.
type Outage struct {
	Reason string
	// Unobserved is since when nothing shows that the task runs; zero: something does.
	Unobserved time.Time
	// Alive is set if an unobserved task still has its process. If it is slow, it then remains the last resort.
	Alive bool
	// Drained is set if the task gets no more requests and only waits to be stopped.
	Drained bool
}

// Apply returns the status to report for a task whose last known one is s. It doesn't modify s.
func (o Outage) Apply(s *api.TaskStatus) *api.TaskStatus {
	if o.Reason == "" || ended(s.State) {
		return s
	}
	isKnownToRun := o.Unobserved.IsZero()
	if isKnownToRun && s.Ready && !o.Drained {
		return s // it keeps serving, and needs nothing from its runtime
	}
	s = proto.CloneOf(s)
	switch {
	case !isKnownToRun:
		o.markUnobserved(s)
	case o.Drained:
		s.Ready = false
		s.Message = "cannot stop it: " + o.Reason
	case !strings.Contains(s.Message, o.Reason): // it isn't ready, and the outage may be why
		s.Message = strings.TrimPrefix(s.Message+"; "+o.Reason, "; ")
	}
	return s
}

// markUnobserved takes a task out of rotation of which nothing shows that it runs.
func (o Outage) markUnobserved(s *api.TaskStatus) {
	s.Ready = false
	s.Message = "its state is unknown: " + o.Reason
	s.UnobservedSince = timestamppb.New(o.Unobserved)
	s.Roles = nil
	s.Slow = s.Slow && o.Alive
	if s.State < api.TaskState_TASK_STATE_STARTING {
		// As a host fault, the outage lets the engine try another node.
		s.Message = o.Reason
		if s.HostFaultSince == nil {
			s.HostFaultSince = s.UnobservedSince
		}
	}
	for _, sidecar := range s.Sidecars {
		sidecar.Ready = false
	}
}
