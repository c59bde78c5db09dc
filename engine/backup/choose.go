package backup

import (
	"cmp"
	"slices"

	"orch/engine/api"
	"orch/engine/state"
)

// A request for a restore names a volume, but a volume may have several copies, each with its own backups.
//
// For example, shop/data has a copy for db.1 on node a, and one for db.2 on node b. `--node b` restores b's copy from
// its own backup. `--from a --node b` fills b's copy from a's backup. Without a flag, the request is refused.

// choice is what a request for a restore means.
type choice struct {
	backup *api.Backup // nil: only a replay can serve the request
	row    *api.Volume // that gets the data; nil: a new one
	node   *api.Node   // that the operator has named; may be nil
}

// choose resolves a request. It never guesses between the copies of a volume. unlisted is as in Findings.
func choose(v state.View, r *api.RestoreVolumeRequest, unlisted *api.Backup) (choice, error) {
	if err := checkRestoreRequest(v, r, unlisted); err != nil {
		return choice{}, err
	}
	named, err := lookUpNames(v, r, unlisted)
	if err != nil {
		return choice{}, err
	}
	from, err := chooseSource(v, r, named)
	if err != nil {
		return choice{}, err
	}
	backup := named.backup
	if backup == nil {
		backup = from.bestBackup(v, r)
	}
	if mayReplay(v, r) && from.row != nil {
		return choice{backup: backup, row: from.row, node: named.node}, nil
	}
	if !fitsConfirmedPlan(backup, r) { // also if there is none, because the plan's backup has expired
		return choice{}, planChanged(r.Volume)
	}
	if backup == nil {
		return choice{}, from.noBackupError(r)
	}
	row, err := destination(v, r, named.node, from.row)
	return choice{backup: backup, row: row, node: named.node}, err
}

// mayReplay reports whether a request for one volume may do without a backup of that volume.
func mayReplay(v state.View, r *api.RestoreVolumeRequest) bool {
	allowsReplay := r.Recover && r.Backup == ""
	return allowsReplay && v.HistoryOf(r.Volume) != nil && len(rowsInUse(v, r.Volume)) > 0
}

// namedRows is what the flags --backup and --node refer to. A field is nil without its flag.
type namedRows struct {
	backup *api.Backup
	node   *api.Node
}

func lookUpNames(v state.View, r *api.RestoreVolumeRequest, unlisted *api.Backup) (named namedRows, err error) {
	if named.node, err = findNode(v, r.Node); err != nil {
		return named, err
	}
	if unlisted != nil {
		named.backup, err = completeUnlisted(v, unlisted)
	} else if r.Backup != "" {
		named.backup, err = Find(v, r.Volume, r.Backup)
	}
	return named, err
}

func checkRestoreRequest(v state.View, r *api.RestoreVolumeRequest, unlisted *api.Backup) error {
	recoversAsOther := r.Recover && r.As != ""
	namesBackupTwice := r.Backup != "" && r.At != nil
	switch {
	case recoversAsOther || namesBackupTwice:
		return refuse(state.Invalid, "a recovery takes no --as, and --at can't be combined with --backup")
	case r.Volume == api.ClusterSubject:
		return refuse(state.Invalid, "the cluster's state isn't a volume: `orch cluster restore` restores it")
	case len(Unexpired(v, r.Volume)) == 0 && unlisted == nil && !mayReplay(v, r):
		return refuse(state.NotFound, "there is no backup of volume %q; `orch backup ls` lists the backups", r.Volume)
	}
	return nil
}

func planChanged(volume string) error {
	return refuse(state.InUse, "the backups or the rows of volume %q have changed since the plan was shown; run the "+
		"command again", volume)
}

// destination returns the row that gets the data, or nil for a new one. node and sourceRow may be nil. If the named
// node has no copy, the row is on another one, and the operation takes it there.
func destination(
	v state.View, r *api.RestoreVolumeRequest, node *api.Node, sourceRow *api.Volume,
) (*api.Volume, error) {
	if r.Recover && sourceRow != nil {
		return sourceRow, nil // a recovery takes the lost row to another node
	}
	id := cmp.Or(r.As, r.Volume)
	if onNode := v.CopyOn(id, node.GetId()); onNode != nil {
		return onNode, nil
	}
	rows := rowsInUse(v, id)
	if id != r.Volume { // --as names another volume
		if len(rows) > 1 {
			return nil, refuse(state.Invalid, "volume %q is on several nodes: choose one of them with --node", id)
		}
		return firstOrNil(rows), nil
	}
	if sourceRow != nil {
		return sourceRow, nil
	}
	// The copy is gone, but another command may already be creating it again. Its row then has an operation, but no
	// data yet.
	return first(rows, func(row *api.Volume) bool { return row.Busy() && !row.Exists }), nil
}

// rowsInUse returns the rows of a volume outside the trash. Copies that were merely found on a node only count if there
// are no others.
func rowsInUse(v state.View, id string) []*api.Volume {
	rows := slices.DeleteFunc(v.Copies(id), (*api.Volume).InTrash)
	if used := filter(rows, func(row *api.Volume) bool { return len(row.Slots) > 0 || row.Busy() }); len(used) > 0 {
		return used
	}
	return rows
}

// newestAllowed returns the first of some backups that a request allows, or nil. It is only a refuted one if all are.
func newestAllowed(backups []*api.Backup, r *api.RestoreVolumeRequest) *api.Backup {
	return preferGood(filter(backups, func(b *api.Backup) bool {
		return fitsRequestedTime(b, r) && fitsConfirmedPlan(b, r)
	}))
}

func hasConfirmedPlan(r *api.RestoreVolumeRequest) bool { return len(r.Expected) > 0 }

// fitsConfirmedPlan reports whether a backup is in the plan that the operator has confirmed, if there was one. So a
// backup that was made since then doesn't replace the one that the plan has shown. b may be nil.
func fitsConfirmedPlan(b *api.Backup, r *api.RestoreVolumeRequest) bool {
	return !hasConfirmedPlan(r) || slices.Contains(r.Expected, b.GetId())
}

// fitsRequestedTime reports whether a backup is old enough for a request's --at, if it has one.
func fitsRequestedTime(b *api.Backup, r *api.RestoreVolumeRequest) bool {
	return r.At == nil || !b.TakenAt.AsTime().After(r.At.AsTime())
}
