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

// A request for a restore names a volume, but a volume may have several copies, each with its own backups. This file
// answers three questions, in this order:
//
//  1. Which copy is the source, whose data is wanted back? --from (r.From) names it by its node or slot.
//  2. Which of its backups? --backup names one, and --at sets the latest time. Otherwise it is the newest good one.
//  3. Which row is the destination? It is the source's own row, unless --node or --as (another volume) says otherwise.
//
// For example, shop/data has a copy for db.1 on node a, and one for db.2 on node b. `--node b` restores b's copy from
// its own backup. `--from a --node b` fills b's copy from a's backup. Without a flag, the request is refused.

// choice is what a request for a restore means.
type choice struct {
	backup *api.Backup
	row    *api.Volume // that gets the data; nil: a new one
	node   *api.Node   // that the operator has named; may be nil
}

// choose resolves a request. It never guesses between the copies of a volume. unlisted is the named backup if the
// cluster has no record of it (unlisted.go), and otherwise nil.
func choose(v state.View, r *api.RestoreVolumeRequest, unlisted *api.Backup) (c choice, err error) {
	if err := checkRestoreRequest(v, r, unlisted); err != nil {
		return c, err
	}
	c.node = findNode(v, r.Node)
	if c.node == nil && r.Node != "" {
		return c, refuse(state.NotFound, "there is no node %q; `orch node ls` lists them", r.Node)
	}
	if unlisted != nil {
		c.backup, err = completeUnlisted(v, unlisted) // adds what restic doesn't store, such as how to load a dump
	} else if r.Backup != "" {
		c.backup, err = Find(v, r.Volume, r.Backup)
	}
	if err != nil {
		return c, err
	}
	// So far, c only has what the operator has named.
	from, err := chooseSource(v, r, c)
	if err != nil {
		return c, err
	}
	if c.backup == nil {
		c.backup = newestAllowed(withoutDiscarded(v, from.backups, from.row, r), r)
	}
	// This comes before the test for nil: if the backup of a confirmed plan has expired since, the plan has changed.
	if !isExpected(c.backup, r) {
		return c, planChanged(r.Volume)
	}
	if c.backup == nil {
		return c, from.noBackupError(r)
	}
	c.row, err = destination(v, r, c.node, from.row)
	return c, err
}

func checkRestoreRequest(v state.View, r *api.RestoreVolumeRequest, unlisted *api.Backup) error {
	recoversAsOther := r.Recover && r.As != ""
	namesBackupTwice := r.Backup != "" && r.At != nil
	switch {
	case recoversAsOther || namesBackupTwice:
		return refuse(state.Invalid, "a recovery takes no --as, and --at can't be combined with --backup")
	case r.Volume == api.ClusterSubject:
		return refuse(state.Invalid, "the cluster's state isn't a volume: `orch cluster restore` restores it")
	case len(Usable(v, r.Volume)) == 0 && unlisted == nil:
		return refuse(state.NotFound, "there is no backup of volume %q; `orch backup ls` lists the backups", r.Volume)
	}
	return nil
}

func planChanged(volume string) error {
	return refuse(state.InUse, "the backups or the rows of volume %q have changed since the plan was shown; run the "+
		"command again", volume)
}

// source is the copy of a volume whose data a request wants back.
type source struct {
	row     *api.Volume   // nil: the copy is gone
	backups []*api.Backup // newest first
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

// chooseSource returns the copy that a request means. named has the backup and the node that it names, if any.
func chooseSource(v state.View, r *api.RestoreVolumeRequest, named choice) (source, error) {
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

// candidateRows returns those of a volume's rows that a request may mean as its source.
func candidateRows(v state.View, r *api.RestoreVolumeRequest, named choice, all []*api.Volume) []*api.Volume {
	if r.From != "" { // a node or a slot
		return filter(all, func(row *api.Volume) bool {
			return row.NodeName == r.From || slices.Contains(row.Slots, r.From)
		})
	}
	if named.backup != nil {
		return filter(all, func(row *api.Volume) bool { return isOfRow(v, named.backup, row) })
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

// belongsToNode reports whether a row is a node's copy. The copy of a global service also belongs to a new host that
// has taken its node's name. node may be nil.
func belongsToNode(row *api.Volume, node *api.Node) bool {
	if node == nil {
		return false
	}
	return row.NodeId == node.Id || (row.PerNode && row.NodeName == node.Name)
}

// candidateBackups returns the backups of the copies that a request may mean as its source.
func candidateBackups(v state.View, r *api.RestoreVolumeRequest, named choice) []*api.Backup {
	if r.From != "" {
		namesFirstSlot := strings.HasSuffix(r.From, ".1") // whose copy has no name
		return filter(Usable(v, r.Volume), func(b *api.Backup) bool {
			if namesFirstSlot && b.Copy == "" {
				return true
			}
			return b.Copy == r.From || b.NodeName == r.From
		})
	}
	if named.backup != nil {
		return []*api.Backup{named.backup}
	}
	return Usable(v, r.Volume)
}

func severalCopies(volume string, copies []string) error {
	slices.Sort(copies)
	return refuse(state.Invalid, "volume %q has several copies (%s): choose one with --from",
		volume, strings.Join(slices.Compact(copies), ", "))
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
	return preferGood(filter(backups, func(b *api.Backup) bool { return isInTime(b, r) && isExpected(b, r) }))
}

// isExpected reports whether a backup is in the plan that the operator has confirmed, if there was one. So a backup
// that was made since then doesn't replace the one that the plan has shown. b may be nil.
func isExpected(b *api.Backup, r *api.RestoreVolumeRequest) bool {
	return len(r.Expected) == 0 || slices.Contains(r.Expected, b.GetId())
}

// isInTime reports whether a backup is old enough for a request's --at, if it has one.
func isInTime(b *api.Backup, r *api.RestoreVolumeRequest) bool {
	return r.At == nil || !b.TakenAt.AsTime().After(r.At.AsTime())
}
