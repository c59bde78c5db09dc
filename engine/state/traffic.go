package state

import (
	"slices"

	"orch/engine/api"
)

// Traffic is how a rollout splits its service's traffic between the two versions.
type Traffic struct {
	Steered bool     // false: it is spread over the tasks of both versions alike
	New     uint32   // percentage of the connections, or requests, that the new version gets
	Mirror  uint32   // percentage of the requests of which the new version gets copies
	Methods []string // of the mirrored requests; empty: those that change nothing
	// Withheld is set if nothing reaches the new version, not even other services, or clients that no old task serves.
	Withheld bool
}

// Equal reports whether two splits are the same.
func (t Traffic) Equal(o Traffic) bool {
	isSameMirror := t.Mirror == o.Mirror && slices.Equal(t.Methods, o.Methods)
	return t.Steered == o.Steered && t.New == o.New && t.Withheld == o.Withheld && isSameMirror
}

// recheckPercent is the new version's share while a watch compares it again with the tasks that stand by.
const recheckPercent = 50

// TrafficOf returns how a rollout, which may be nil, splits the traffic now.
func TrafficOf(r *api.Rollout) Traffic {
	if !isUnfinished(r) {
		return Traffic{}
	}
	op := lastTrafficOp(r)
	if isTrial(op) {
		return trafficInTrial(r, op)
	}
	if op == nil || op.Count == api.EvenShare {
		return Traffic{}
	}
	allToOldVersion := Traffic{Steered: true}
	if r.Phase == api.PhaseRollback {
		return allToOldVersion
	}
	// A watch is an op that compares the error rates of the two versions. It doesn't run while the rollout is halted,
	// so a strategy that relies on watches gives the new version no traffic then, unless it has already switched fully.
	if Halted(r) && op.Count < 100 && slices.ContainsFunc(r.Journal, IsWatch) {
		return allToOldVersion
	}
	if openOp(r).GetWatch().GetRecheckSince() != nil {
		return Traffic{Steered: true, New: recheckPercent}
	}
	return Traffic{Steered: true, New: uint32(op.Count), Mirror: uint32(op.Mirror), Methods: op.Methods}
}

// trafficInTrial is TrafficOf for an unfinished rollout whose newest split belongs to a trial.
func trafficInTrial(r *api.Rollout, op *api.Op) Traffic {
	switch {
	case r.Plain: // it has given up its rollback, so the trial is long over
		return Traffic{}
	case Halted(r): // nothing watches the new version, but it is better than no task at all
		return Traffic{Steered: true}
	case r.Phase == api.PhaseRollback:
		return Traffic{Steered: true, Withheld: op.Count == 0}
	case op.Count == api.EvenShare:
		return Traffic{}
	}
	return Traffic{Steered: true, New: uint32(op.Count), Withheld: op.Count == 0}
}

// lastTrafficOp returns the newest op that has split the traffic, or nil. Its Count is the new version's percentage.
func lastTrafficOp(r *api.Rollout) *api.Op {
	for _, op := range slices.Backward(r.Journal) {
		if op.Kind == api.OpTraffic && op.Ok {
			return op
		}
	}
	return nil
}

// IsWatch reports whether an op compares the requests to both versions. A wait for health may do so, too.
func IsWatch(op *api.Op) bool {
	return op.Kind == api.OpWatch || (op.Kind == api.OpWaitHealthy && op.Probe != nil)
}

// IsStandingBy reports whether a rollout has switched all traffic to its new version, and watches that while the old
// tasks still run. It stays true during a recheck, and is false for nil.
func IsStandingBy(r *api.Rollout) bool {
	if !isUnfinished(r) || r.Phase == api.PhaseRollback {
		return false
	}
	return lastTrafficOp(r).GetCount() == 100 && r.Journal[len(r.Journal)-1].Kind == api.OpWatch
}
