package backup

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/volume/operation"
)

// source is the copy of a volume whose data a request wants back.
type source struct {
	row     *api.Volume   // nil: the copy is gone
	backups []*api.Backup // newest first
}

// bestBackup returns the newest backup that a request allows, or nil. It avoids refuted ones, and discarded data.
func (s source) bestBackup(v state.View, r *api.RestoreVolumeRequest) *api.Backup {
	r = forVolume(v, r, s.row.GetId())
	return newestAllowed(withoutDiscarded(v, s.backups, s.row, r), r)
}

// noBackupError says why no backup was found: the copy has none, or all of them are newer than --at.
func (s source) noBackupError(r *api.RestoreVolumeRequest) error {
	if len(s.backups) == 0 {
		return refuse(state.NotFound, "the copy of volume %q on node %q has no backup; `orch backup ls %[1]s` "+
			"lists those of other copies, and --backup chooses one", r.Volume, s.row.GetNodeName())
	}
	oldest := s.backups[len(s.backups)-1]
	return refuse(state.NotFound, "volume %q has no backup from %s or earlier; its oldest one is from %s",
		r.Volume, r.At.AsTime().Format(time.RFC3339), takenAt(oldest).Format(time.RFC3339))
}

// chooseSource returns the copy that a request means.
func chooseSource(v state.View, r *api.RestoreVolumeRequest, named namedRows) (source, error) {
	all := rowsInUse(v, r.Volume)
	rows := candidateRows(v, r, named, all)
	if len(rows) == 1 {
		return source{rows[0], backupsOfRow(v, rows[0])}, nil
	}
	if len(rows) > 1 {
		var copies []string
		for _, row := range rows {
			copies = append(copies, row.NodeName)
		}
		return source{}, severalCopies(r.Volume, copies)
	}

	// No row fits, as after the volume was removed. So the backups have to identify the copy.
	backups := candidateBackups(v, r, named)
	if len(backups) == 0 {
		return source{}, refuse(state.NotFound, "volume %q has no copy %q; `orch backup ls %[1]s` lists its backups",
			r.Volume, r.From)
	}
	if slices.ContainsFunc(backups, func(b *api.Backup) bool { return b.Copy != backups[0].Copy }) {
		var copies []string
		for _, b := range backups {
			copies = append(copies, cmp.Or(b.Copy, b.NodeName))
		}
		return source{}, severalCopies(r.Volume, copies)
	}
	// The copy may have moved since it was on the node that the operator has named.
	moved := first(all, func(row *api.Volume) bool { return isOfRow(v, backups[0], row) })
	return source{moved, backups}, nil
}

// candidateRows returns the rows that a request may mean as its source.
func candidateRows(v state.View, r *api.RestoreVolumeRequest, named namedRows, all []*api.Volume) []*api.Volume {
	if r.From != "" { // a node or a slot
		return filter(all, func(row *api.Volume) bool {
			return row.NodeName == r.From || slices.Contains(row.Slots, r.From)
		})
	}
	if named.backup != nil {
		return filter(all, func(row *api.Volume) bool { return isOfRow(v, named.backup, row) })
	}
	// A failed restore is retried from that copy's own backups, even if its row isn't in use, as it lists no slot yet.
	if row := v.CopyOn(r.Volume, named.node.GetId()); isRetryFor(v, r, row) {
		return []*api.Volume{row}
	}
	if len(all) <= 1 {
		return all
	}
	// --node names the destination. A copy that is there is also the source, but a recovery only means a lost one.
	onNode := filter(all, func(row *api.Volume) bool { return belongsToNode(row, named.node) })
	if len(onNode) > 0 && (!r.Recover || operation.IsLost(v, onNode[0])) {
		return onNode
	}
	if !r.Recover {
		return all
	}
	// A recovery means the copy that is lost. A repeated command means the copy that is already being recovered.
	lost := filter(all, func(row *api.Volume) bool {
		isRecovering := row.Busy() && row.Operation.Kind == api.OperationRecover
		return operation.IsLost(v, row) || isRecovering
	})
	if len(lost) == 0 {
		return all[:1] // operation.Recover refuses it, and says that it isn't lost
	}
	return lost
}

// isRetryFor reports whether a request can give an unfilled row one of its own backups. row may be nil.
func isRetryFor(v state.View, r *api.RestoreVolumeRequest, row *api.Volume) bool {
	restoresInPlace := !r.Recover && r.As == ""
	return restoresInPlace && state.IsUnfilled(row) && len(backupsOfRow(v, row)) > 0
}

// belongsToNode reports whether a row is a node's copy. The copy of a global service also belongs to a new host that
// has taken its node's name. node may be nil.
func belongsToNode(row *api.Volume, node *api.Node) bool {
	if node == nil {
		return false
	}
	return row.NodeId == node.Id || (row.PerNode && row.NodeName == node.Name)
}

// candidateBackups returns the backups of the copies that a request may mean as its source.
func candidateBackups(v state.View, r *api.RestoreVolumeRequest, named namedRows) []*api.Backup {
	if r.From != "" {
		namesFirstSlot := strings.HasSuffix(r.From, ".1") // whose copy has no name
		return filter(Unexpired(v, r.Volume), func(b *api.Backup) bool {
			if namesFirstSlot && b.Copy == "" {
				return true
			}
			return b.Copy == r.From || b.NodeName == r.From
		})
	}
	if named.backup != nil {
		return []*api.Backup{named.backup}
	}
	return Unexpired(v, r.Volume)
}

func severalCopies(volume string, copies []string) error {
	slices.Sort(copies)
	return refuse(state.Invalid, "volume %q has several copies (%s): choose one with --from",
		volume, strings.Join(slices.Compact(copies), ", "))
}
