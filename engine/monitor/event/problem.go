package event

import (
	"orch/engine/api"
	"orch/engine/spec"
)

// OfProblem returns the event of a problem whose row was just stored.
func OfProblem(row *api.Problem) *api.Event {
	e := &api.Event{
		Scope: row.SubjectKind, Type: api.ProblemRaised, Stack: row.Stack, Code: row.Code, Severity: row.Level,
		Message: row.Text,
	}
	switch e.Scope {
	case api.ScopeCluster, api.ScopeStack: // Stack already says all
	case api.ScopeNode:
		e.Node = row.Subject
	case api.ScopeService:
		_, e.Service = spec.SplitServiceID(row.Subject)
	case api.ScopeVolume:
		e.Volume = row.Subject
	default: // the message has to name the subject
		if e.Scope == "webhook" {
			e.Webhook = row.Subject // so that the failing webhook isn't sent its own problem
		}
		e.Scope = api.ScopeCluster
		e.Message = row.SubjectKind + " " + row.Subject + ": " + e.Message
	}
	also := ". Also: "
	if row.Ended {
		also = ". Also cleared: "
		e.Type = api.ProblemEnded
		// The text is the alarm's, so that a reader can match the two. Parts of it may still be true, such as that
		// the old release is serving, so only the alarm is said to be over.
		e.Message = "the alarm is cleared. The finding was: " + e.Message
	} else {
		e.Fix = row.Fix
		e.Message += ". To fix it: " + row.Fix
	}
	// Problems that begin or end together share one message (see bundle in package problem). Its event lists the
	// others. Their own events follow it, which means that a webhook skips them if it gets the one with the list.
	for _, other := range row.Others {
		e.Message += also + other
	}
	if row.FollowsType != "" {
		e.Follows = &api.Event{Type: row.FollowsType, Stack: row.FollowsStack}
	}
	return e
}
