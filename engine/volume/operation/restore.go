package operation

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/presence"
	"orch/engine/volume"
)

// Starts restores, once package backup has chosen the backup and the row. A restore fills a new generation while the
// tasks keep running, and only stops them for the switch. groupToRestore tells three cases apart:
//
//   - In place: the row stays on its node. This is the usual case.
//   - On another node (--node): the row and its tasks go there, so they must leave no other data behind.
//   - Into a new row, as with --as or after the volume was removed. No task uses that row yet.
//
// A group is the rows and the slots that take part (group.go). If the row's node is gone, recover.go applies instead.

// RestoreRequest asks to replace the data of a volume with a backup, which may be from another volume.
type RestoreRequest struct {
	ID     string // of the new operation; unique
	By     string // name of the operator
	Volume string
	Row    *api.Volume // the copy that gets the data; nil: a new one
	Node   string      // id of the node that gets the data; empty: Row's node, or one that fits
	Content
}

// Content is what a restore or a recovery fills a row with.
type Content struct {
	// With a replay, Backup is the history's. If the replay captures, it only stands in for the new one.
	Backup *api.Backup
	Replay *api.Replay // nil: the backup itself is the data
}

// Restore starts a restore. It doesn't wait for releases and rollouts, as they may be stuck on the damaged data. Errors
// are refusals.
func Restore(v state.View, r RestoreRequest, now time.Time) (*Started, error) {
	g, target, err := planRestore(v, r)
	if err != nil {
		return nil, err
	}
	op := &api.VolumeOperation{Id: r.ID, Kind: api.OperationRestore, By: r.By, Target: target.Id}
	return beginRestore(v, g, op, []Content{r.Content}, now), nil
}

// RestoreStack starts one operation for several requests without a node, so that their tasks stop once, and their rows
// change in one entry. Errors are refusals.
func RestoreStack(v state.View, requests []RestoreRequest, now time.Time) (*Started, error) {
	sorted := slices.Clone(requests) // the rows of a group are sorted
	slices.SortFunc(sorted, func(a, b RestoreRequest) int {
		return cmp.Or(cmp.Compare(a.Volume, b.Volume), cmp.Compare(a.Row.GetNumber(), b.Row.GetNumber()))
	})
	all := group{users: map[string]*user{}}
	var contents []Content
	for _, r := range sorted {
		g, _, err := planRestore(v, r)
		if err != nil {
			return nil, err
		}
		all.rows = append(all.rows, g.rows[0])
		contents = append(contents, r.Content)
		maps.Copy(all.users, g.users)
	}
	op := &api.VolumeOperation{Id: requests[0].ID, Kind: api.OperationRestore, By: requests[0].By, OfStack: true}
	if err := planPause(v, op, all, contents); err != nil {
		return nil, err
	}
	return beginRestore(v, all, op, contents, now), nil
}

// planRestore returns the group and the target of a restore.
func planRestore(v state.View, r RestoreRequest) (group, *api.Node, error) {
	if err := checkRecorded(v, "restore", r.Volume); err != nil {
		return group{}, nil, err
	}
	g, target, err := groupToRestore(v, r)
	if err != nil {
		return group{}, nil, cannot("restore", r.Volume, err)
	}
	if err := firstError(checkFillable(v, g.rows[0], r.Content), checkIdle(v, g)); err != nil {
		return group{}, nil, cannot("restore", r.Volume, err)
	}
	return g, target, nil
}

// groupToRestore returns the group and the target of a restore: into a new row, in place, or onto another node.
func groupToRestore(v state.View, r RestoreRequest) (group, *api.Node, error) {
	row := r.Row
	if row == nil {
		return groupToCreate(v, r)
	}
	source := v.Node(row.NodeId)
	isAbsent := presence.Check(v, row.NodeId, presence.Need{}) != nil
	if isAbsent && v.CanRefill(row) { // a replica whose peers have its data
		return group{}, nil, fmt.Errorf("its node %q is down or was removed, and %w", row.NodeName, newerReplicas(row))
	}
	if isAbsent {
		return group{}, nil, volume.Lost.Refuse(row,
			fmt.Errorf("its node %q is down or was removed; bring the node back", row.NodeName))
	}
	if r.Node == "" || r.Node == source.Id {
		return groupOfRow(v, row), source, firstError(checkAgent(source), checkCanFill(source, r.Content))
	}
	return groupToRelocate(v, r, source)
}

// groupToRelocate returns the group and the target of a restore that takes a row and its tasks to another node. It
// copies nothing from the source, so it is refused if the tasks have other data there.
func groupToRelocate(v state.View, r RestoreRequest, source *api.Node) (group, *api.Node, error) {
	row := r.Row
	g := groupTiedTo(v, row)
	for _, other := range g.rows {
		// A live task may have created the other volume although its node hasn't reported that yet.
		if other.Id != row.Id && (other.Exists || isAboutToExist(v, other)) {
			return g, nil, fmt.Errorf("it is tied to %q, which is on node %q: restore it there, and then take both "+
				"to another node with `orch volume move %s NODE`", other.Id, other.NodeName, row.Id)
		}
	}
	if row.PerNode || g.globalUser() != nil {
		return g, nil, fmt.Errorf("a global service uses it, so it stays on node %q: restore it there, or fill "+
			"another volume with --as", source.Name)
	}
	// The task may keep its real data in an anonymous volume, which no backup of files has, and which is deleted with
	// the task. Only the task's own node can check that. A dump is exempt, as the task that loads it shows where the
	// data goes.
	if path := imageVolumeInside(v, row); path != "" && r.Backup.Spec.GetConsistency() != api.ConsistencyDump {
		return g, nil, fmt.Errorf("the image's VOLUME %s hides a part of it, and any data there is deleted with the "+
			"task: restore it without --node, which checks that first", path)
	}
	if err := checkNoWrittenFiles(v, g); err != nil {
		return g, nil, err
	}
	g.rows = []*api.Volume{row} // the other rows have no data, as was checked above
	target, err := firstFit(v, nodeRequest{required: r.Node}, func(n *api.Node) error {
		return firstError(checkTarget(v, g, n), checkCanFill(n, r.Content))
	})
	return g, target, err
}

// imageVolumeInside returns a VOLUME of a live task's image that lies inside the task's mount of a row, or "". Docker
// mounts an anonymous volume there, so the files below that path aren't in the row's volume.
func imageVolumeInside(v state.View, row *api.Volume) string {
	for _, slot := range row.Slots {
		for _, t := range v.TasksIn(slot) {
			if path := imageVolumeOfTask(v, t, row); path != "" && state.Live(t) {
				return path
			}
		}
	}
	return ""
}

// imageVolumeOfTask is imageVolumeInside for one task. It compares the VOLUMEs that the task has reported with the
// mounts in its service's current spec, even if the task runs an older version.
func imageVolumeOfTask(v state.View, t *api.Task, row *api.Volume) string {
	for _, m := range v.Service(t.ServiceId).GetSpec().GetTask().GetMounts() {
		mayBeRow := m.Source == row.Name() || api.PerTask(m.Source) // a name with placeholders is assumed to match
		if m.Type != api.MountVolume || !mayBeRow {
			continue
		}
		prefix := strings.TrimSuffix(m.Target, "/") + "/"
		for _, path := range t.Status.GetImageVolumes() {
			if strings.HasPrefix(path, prefix) {
				return path
			}
		}
	}
	return ""
}

// beginRestore starts an operation that fills each row of a group with the content at the same index, with a run on
// the target.
func beginRestore(v state.View, g group, common *api.VolumeOperation, contents []Content, now time.Time) *Started {
	common.Deadline = timestamppb.New(now.Add(receiveTimeout)) // for reading the backups
	started := begin(v, g, common, now)
	// Each row has its own copy of the operation, which gets what differs between them. started.Change has these rows.
	for i, row := range started.Rows {
		b := contents[i].Backup
		op := row.Operation
		op.Source = row.NodeId
		if op.OfStack {
			op.Target = row.NodeId // each row stays on its node
		}
		op.RunSubject = b.Subject
		op.Run = fmt.Sprintf("%s-%d", op.Id, i+1)
		op.TakenAt = b.TakenAt
		op.Replay = contents[i].Replay
		if op.Replay != nil {
			op.TakenAt = op.Replay.Promised
		}
		stored := v.Volume(row.Key())
		op.FillsNewRow = stored == nil || state.IsUnfilled(stored)
		started.Runs = append(started.Runs, newRestoreRun(v, row, b))
	}
	return started
}

// newRestoreRun returns the run that fills the next generation of a row, as the row's operation describes it.
func newRestoreRun(v state.View, row *api.Volume, b *api.Backup) *api.BackupRun {
	op := row.Operation
	step := api.BackupRunning
	if op.Replay.GetCaptures() {
		step = api.BackupCapture // package backup replaces b with a new backup first
	}
	return &api.BackupRun{
		Subject:    op.RunSubject,
		Id:         op.Run,
		Kind:       api.RunRestore,
		Step:       step,
		Operation:  op.Id,
		By:         op.By,
		CreatedAt:  op.StartedAt,
		Deadline:   op.Deadline,
		Backup:     b,
		Replay:     op.Replay,
		Target:     b.Target,
		Copy:       b.Copy,
		NodeId:     op.Target,
		NodeName:   v.Node(op.Target).Name,
		VolumeKey:  row.Key(),
		Generation: op.Generation,
	}
}
