package volume

import (
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/state"
)

// What an operator may not expect of an undelete. changed has the rows as they are after it. Package advice puts the
// warning together, because some parts name a command that it has to try first.

// HistoryWarnings says what it means that a history, or a volume that has one, gets other data.
func HistoryWarnings(v state.View, changed []*api.Volume) (warnings []string) {
	for _, row := range filter(changed, (*api.Volume).InTrash) {
		if v.HistoryIn(row.Id) != nil {
			warnings = append(warnings, fmt.Sprintf("volume %q is a history, and what only its present copy has "+
				"recorded goes to the trash with it", row.Id))
		}
		h := v.HistoryOf(row.Id)
		if h == nil {
			continue
		}
		warnings = append(warnings, lossWarning(row, changed))
		if h.Commands == nil {
			warnings = append(warnings, postgresWarnings(v, row, h.Service)...)
		}
	}
	return warnings
}

// lossWarning says what a database loses when an undelete replaces a row's data.
func lossWarning(replaced *api.Volume, changed []*api.Volume) string {
	loss := fmt.Sprintf("what was written to volume %q since its data was last replaced goes to the trash", replaced.Id)
	for _, row := range changed {
		if row.Id != replaced.Id || row.Generation <= replaced.Generation {
			continue
		}
		if what := reappliedOperation(replaced, row); what != "" {
			return "this applies " + what + " again that an earlier undelete has reversed, and " + loss
		}
	}
	return loss
}

// reappliedOperation names what has led from a copy to a later one, such as "a move", or returns "" if that is unknown.
func reappliedOperation(earlier, later *api.Volume) string {
	var kind string // a row only keeps its newest operation, which may not be the one that has filled it
	if op := later.Operation; op.Committed() && op.Generation == later.Generation {
		kind = op.Kind
	}
	// A move keeps a row's origin, so the replay may be from before both copies.
	wasReplayed := later.Origin.GetReplay() != nil && later.Origin.Generation > earlier.Generation
	switch {
	case kind == api.OperationRestore:
		return "a restore"
	case kind == api.OperationRecover:
		return "a recovery"
	case kind == api.OperationImport:
		return "an import"
	case wasReplayed: // it matters more than a move that has followed it
		return "a restore or a recovery"
	case kind == api.OperationMove:
		return "a move"
	}
	return ""
}

// postgresWarnings says how postgres() may react to an undelete, which the state doesn't show. archive is the name of
// that service.
func postgresWarnings(v state.View, row *api.Volume, archive string) (warnings []string) {
	// If the members have last copied their data from another one, the first sets its undeleted data aside and follows.
	hasPeers := func(svc *api.Service) bool { return v.IsServerOf(svc, row) && state.Replicas(svc) > 1 }
	if slices.ContainsFunc(v.ServicesOf(row.Stack()), hasPeers) {
		warnings = append(warnings, fmt.Sprintf("the database may keep its present data if you have since used "+
			"`pitr restore`, `pitr undo` or choose.sh, or if etcd was lost: in that case, take it back with "+
			"`orch volume restore %s --at TIME`", row.Stack()))
	}
	// An archive takes the undelete for an accident if it can't find the data's last commit, or has the scripts of
	// 0.2.0. It then advises `pitr restore`, which would reverse the undelete.
	return append(warnings, fmt.Sprintf("if `orch doctor` then says that the database has other data, run "+
		"`orch exec %s/%s pitr dismiss`, not `pitr restore`", row.Stack(), archive))
}

// RemainingOrphans returns the old copies of the recovered volumes that stay as they are, although an undelete reverses
// another recovery.
func RemainingOrphans(v state.View, changed []*api.Volume) (orphans []*api.Volume) {
	isReversedRecovery := func(row *api.Volume) bool {
		return row.InTrash() && row.Operation.GetKind() == api.OperationRecover
	}
	if !slices.ContainsFunc(changed, isReversedRecovery) {
		return nil
	}
	for _, orphan := range filter(v.VolumesOf(changed[0].Stack()), state.IsOrphaned) {
		isChanged := slices.ContainsFunc(changed, func(row *api.Volume) bool { return row.Id == orphan.Id })
		if !isChanged && !isBeingPurged(orphan) && v.HistoryIn(orphan.Id) == nil {
			orphans = append(orphans, orphan)
		}
	}
	return orphans
}

// Misfit is a service that can't run on the node of a row, whatever the state of that node.
type Misfit struct {
	Service string // its id
	Row     *api.Volume
	Why     error
}

// Misfits returns the services that can't run where an undelete puts their data.
func Misfits(v state.View, changed []*api.Volume) (all []Misfit) {
	isNamed := map[string]bool{} // a service's volumes move together, so one warning covers them
	for _, row := range filter(changed, isLive) {
		if v.Node(row.NodeId) == nil {
			continue // the wait of its tasks says that the node was removed
		}
		for _, id := range servicesOf(v, row.Slots) {
			svc := v.Service(id)
			followsRow := svc.Spec.Mode != api.ModeGlobal && isMountedBy(v, row, svc)
			if !followsRow || isNamed[id] {
				continue
			}
			if err := checkFit(v, svc, row); err != nil {
				isNamed[id] = true
				all = append(all, Misfit{Service: id, Row: row, Why: err})
			}
		}
	}
	return all
}
