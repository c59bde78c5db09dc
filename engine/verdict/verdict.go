// Package verdict gives two independent answers about each service and stack: its health, which is whether it serves,
// and its change, which is how its last release or other change is going. A release can fail while everything serves,
// and a site can be down while its release is doing well.
//
// Engines compute the answers with a Judge, and send them along with each status. Views read them with OfStack and
// OfService, and look up their words and colors in Table. No view works them out again. The package is pure.
package verdict

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

// Verdict is both answers about a service or a stack. Neither is nil.
type Verdict struct {
	Health *api.HealthVerdict
	Change *api.ChangeVerdict
}

// OfStack returns the verdict in the status of a stack.
func OfStack(s *api.StackStatus) Verdict {
	if s.GetHealth() == nil {
		return inferForStack(s)
	}
	return Verdict{s.Health, s.Change}
}

// OfService returns the verdict in the status of a service. stack may be nil; it only improves the result for the
// response of an older engine.
func OfService(stack *api.StackStatus, s *api.ServiceStatus) Verdict {
	if s.GetHealth() == nil {
		return inferForService(stack, s)
	}
	return Verdict{s.Health, s.Change}
}

// IsHealthy reports whether it serves as it is meant to, which may be not at all.
func (v Verdict) IsHealthy() bool { return isHealthy(v.Health) }

func isHealthy(h *api.HealthVerdict) bool {
	return h.State == api.HealthOK || h.State == api.HealthAsleep || h.State == api.HealthStopped
}

// ShownStart returns the start of its health for people to read, or nil. That of "ok" only dates its tasks, and would
// be taken for an uptime: failed requests leave no trace once they are over.
func (v Verdict) ShownStart() *timestamppb.Timestamp {
	if v.Health.State == api.HealthOK {
		return nil
	}
	return v.Health.Since
}

// HasFault reports whether something has gone wrong with its health, as opposed to tasks that are still starting.
func (v Verdict) HasFault() bool { return hasFault(v.Health) }

func hasFault(h *api.HealthVerdict) bool { return !isHealthy(h) && !isOrdinary(h.Cause) }

// isOrdinary reports whether a cause is part of the normal course of a change, and will end by itself.
func isOrdinary(cause *api.VerdictCause) bool {
	return slices.Contains(ordinaryCauses, cause.GetCode())
}

// HasFailed reports whether its last change has failed, whether or not it was undone.
func (v Verdict) HasFailed() bool {
	return v.Change.State == api.ChangeFailedRestored || v.Change.State == api.ChangeFailedMixed
}

// IsSettled reports whether it is healthy, and no change is open or has failed.
func (v Verdict) IsSettled() bool { return v.IsHealthy() && v.Change.State == api.ChangeNone }

// Why returns the cause of the answer that decides its Entry, or else of the other answer. It may be "".
func (v Verdict) Why() string {
	if v.Entry().Health != "" {
		return cmp.Or(Describe(v.Health.Cause), Describe(v.Change.Cause))
	}
	return cmp.Or(Describe(v.Change.Cause), Describe(v.Health.Cause))
}

// Describe returns the text of a cause, which may be nil. In a stack's verdict, it starts with the service's name.
func Describe(cause *api.VerdictCause) string {
	if cause.GetService() == "" || cause.Text == "" {
		return cause.GetText()
	}
	return cause.Service + ": " + cause.Text
}

func because(code, text string) *api.VerdictCause { return &api.VerdictCause{Code: code, Text: text} }
