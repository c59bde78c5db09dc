package risk

import (
	"fmt"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/backup"
	"orch/engine/state"
	"orch/internal/span"
)

// onlyCopies returns the rows of a stack, or of all stacks for "", whose data no other node has.
func onlyCopies(v state.View, stack string) (found []*api.Volume) {
	rows := v.VolumesOf(stack)
	if stack == "" {
		rows = v.Volumes()
	}
	for _, row := range rows {
		if v.Node(row.NodeId) == nil || row.Missing {
			continue // it is lost already
		}
		if v.IsLostWithNode(row) && !hasReplicaElsewhere(v, row) {
			found = append(found, row)
		}
	}
	return found
}

func hasReplicaElsewhere(v state.View, row *api.Volume) bool {
	isElsewhere := func(peer *api.Volume) bool {
		return peer.NodeId != row.NodeId && !peer.InTrash() && v.IsReplicaVolume(peer)
	}
	return v.CanRefill(row) && slices.ContainsFunc(v.VolumesOf(row.Stack()), isElsewhere)
}

// riskOfVolume says what would be left of a row's data without its node.
func riskOfVolume(v state.View, row *api.Volume, backups backupIndex, now time.Time) *api.VolumeRisk {
	r := &api.VolumeRisk{Id: row.Id}
	own := backups.statusOf(row)
	history := v.HistoryCopy(row.Id)
	lastOfHistory := backups.statusOf(history).GetLast()
	age := func(b *api.Backup) string { return span.Coarse(max(0, now.Sub(b.TakenAt.AsTime()))) }
	switch {
	case history != nil && history.NodeId != row.NodeId && v.IsWithinReach(history):
		r.Protection = fmt.Sprintf("its history %s is on %s", history.Id, history.NodeName)
	case lastOfHistory.GetTakenAt().AsTime().After(own.GetLast().GetTakenAt().AsTime()):
		r.Protection = "its history was last backed up " + age(lastOfHistory) + " ago"
	case own.GetLast() != nil:
		r.Protection = "last backup " + age(own.Last) + " ago"
	case own.GetSpec() != nil:
		r.Protection = "no backup yet"
		r.Unprotected = true
	default:
		r.Protection = "no backup"
		r.Unprotected = true
	}
	return r
}

// backupIndex has the statuses of backups by the id of their volume. Asking for one volume costs as much as asking for
// its whole stack, which may have a copy on every node.
type backupIndex map[string][]*api.BackupStatus

// indexBackups returns the statuses of a stack, or of all stacks for "".
func indexBackups(v state.View, stack string, now time.Time) backupIndex {
	index := backupIndex{}
	for _, status := range backup.Statuses(v, now, stack) {
		index[status.Subject] = append(index[status.Subject], status)
	}
	return index
}

// statusOf returns the status of a row's backups, or nil if it has none. row may be nil.
func (index backupIndex) statusOf(row *api.Volume) *api.BackupStatus {
	if row == nil {
		return nil
	}
	all := index[row.Id]
	for _, status := range all {
		isOfOnlyCopy := len(all) == 1 && status.Node == "" // backups that are no longer declared name no node
		if status.Node == row.NodeName || isOfOnlyCopy {
			return status
		}
	}
	return nil
}
