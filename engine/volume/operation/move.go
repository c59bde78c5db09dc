package operation

import (
	"cmp"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/presence"
	"orch/engine/volume"
)

// defaultMaxStop leaves a margin to the 30 s for which ingress holds requests.
const defaultMaxStop = 20 * time.Second

// MoveRequest asks to move a volume, with all that is tied to it.
type MoveRequest struct {
	ID      string // of the new operation; unique
	By      string // name of the operator
	Volume  string
	From    string        // id of its node; empty: the only one that has it
	To      string        // id of a node; empty: the least busy one that fits
	MaxStop time.Duration // 0: 20 s, or the limit of the move in progress
	Force   bool          // don't wait for min_available
}

// Move starts a move. If that move is in progress already, it only changes its MaxStop and Force; if it is done,
// nothing. Errors are refusals.
func Move(v state.View, r MoveRequest, now time.Time) (*Started, error) {
	if err := checkRecorded(v, "move", r.Volume); err != nil {
		return nil, err
	}
	if r.MaxStop < 0 {
		return nil, refuse(state.Invalid, "the longest stop must be positive, not %s", r.MaxStop)
	}
	row, err := rowToMove(v, r)
	if err != nil {
		return nil, err
	}
	if r.isInProgress(row) {
		return updateMove(v, row.Operation, r), nil
	}
	if r.isDone(row) {
		return &Started{Rows: []*api.Volume{row}}, nil
	}
	g := groupTiedTo(v, row)
	if err := firstError(checkSource(v, g, row), checkIdle(v, g), checkNoRelease(v, g)); err != nil {
		return nil, cannot("move", r.Volume, err)
	}
	target, err := chooseTarget(v, g, r.To)
	if err != nil && holdsUpDrain(v, g) {
		// Only a drain that has no other target may push an unused copy into the trash.
		g.mayDisplace = true // chooseTarget now accepts a node that has one
		target, err = chooseTarget(v, g, r.To)
	}
	if err != nil {
		return nil, cannot("move", r.Volume, err)
	}
	started := begin(v, g, &api.VolumeOperation{
		Id: r.ID, Kind: api.OperationMove, By: r.By, Source: row.NodeId, Target: target.Id, Forced: r.Force,
		MaxStop: durationpb.New(cmp.Or(r.MaxStop, defaultMaxStop)), Deadline: timestamppb.New(now.Add(checkTimeout)),
	}, now)
	if g.mayDisplace {
		started.displace(v, now)
	}
	return started, nil
}

// isInProgress reports whether a row is in the very move that the request asks for.
func (r MoveRequest) isInProgress(row *api.Volume) bool {
	op := row.Operation
	if !row.Busy() || op.Kind != api.OperationMove {
		return false
	}
	if r.To != "" {
		return r.To == op.Target
	}
	return r.From != op.Target // any target will do, except for the node that the volume is to leave
}

// isDone reports whether a row has already reached the requested node, or left the one that it is to leave.
func (r MoveRequest) isDone(row *api.Volume) bool {
	hasLeft := r.From != "" && row.NodeId != r.From
	return hasLeft || row.NodeId == r.To
}

// rowToMove returns the row that a request means.
func rowToMove(v state.View, r MoveRequest) (*api.Volume, error) {
	rows := liveCopies(v, r.Volume)
	switch {
	case len(rows) == 0:
		return nil, refuseUnknown(v, r.Volume)
	case r.From == "" && len(rows) == 1:
		return rows[0], nil
	case r.From == "":
		return nil, refuse(state.Invalid, "volume %q is on several nodes (%s): choose one with --node",
			r.Volume, NodeNames(rows))
	}
	if row := v.CopyOn(r.Volume, r.From); row != nil {
		return row, nil
	}
	// A request may be repeated after its move has taken the row away from r.From.
	for _, row := range rows {
		op := row.Operation
		if !op.Committed() || op.Source != r.From {
			continue
		}
		if destination := cmp.Or(r.To, op.Target); row.NodeId == destination {
			return row, nil
		}
	}
	return nil, refuse(state.NotFound, "volume %q is on %s, not on node %q",
		r.Volume, NodeNames(rows), cmp.Or(v.Node(r.From).GetName(), r.From))
}

// updateMove applies a request's MaxStop and Force to a move in progress, unless that has begun to stop its tasks. So
// an operator can repeat the command with other flags to end a wait.
func updateMove(v state.View, op *api.VolumeOperation, r MoveRequest) *Started {
	s := &Started{Rows: Rows(v, op.Id)}
	maxStop := cmp.Or(r.MaxStop, op.MaxStop.AsDuration())
	force := r.Force || op.Forced
	differs := maxStop != op.MaxStop.AsDuration() || force != op.Forced
	if differs && !op.Halts() && !op.Committed() {
		for i, row := range s.Rows {
			s.Rows[i] = proto.CloneOf(row)
			s.Rows[i].Operation.MaxStop = durationpb.New(maxStop)
			s.Rows[i].Operation.Forced = force
		}
		s.Change = &api.ChangeVolumes{Put: s.Rows}
	}
	s.Operation = s.Rows[0].Operation
	return s
}

// checkSource returns why a group can't leave its node, or nil. asked is the row that the operator has named.
func checkSource(v state.View, g group, asked *api.Volume) error {
	source := v.Node(asked.NodeId)
	if source == nil {
		return volume.Lost.Refuse(asked, fmt.Errorf("its node %q was removed; let the node join again, or load an "+
			"archive with `orch volume import`", asked.NodeName))
	}
	if err := checkAgent(source); err != nil {
		return err
	}
	for _, row := range g.rows {
		why := whyImmovable(v, row)
		if why == "" {
			continue
		}
		err := fmt.Errorf("it %s", why)
		if row.Id != asked.Id {
			err = fmt.Errorf("it is tied to %q, which %s", row.Id, why)
		}
		if row.Missing {
			return volume.Lost.Refuse(row, err)
		}
		return err
	}
	if u := g.globalUser(); u != nil { // only a volume can tie such a slot to a group, so it has one
		return fmt.Errorf("the global service %s uses %q on node %q, and stays there",
			u.svc.Id, u.volumes[0], source.Name)
	}
	return firstError(checkNoWrittenFiles(v, g), checkReadable(v, g, source))
}

// checkNoWrittenFiles returns an error if a task has changed a mounted file, which can't leave its node.
func checkNoWrittenFiles(v state.View, g group) error {
	for _, slot := range g.slots() {
		next := v.Version(v.Slot(slot).GetServiceId(), v.Slot(slot).GetVersion()).GetTask()
		for _, t := range v.TasksIn(slot) {
			if files := v.WrittenFilesKept(t, next); len(files) > 0 {
				return fmt.Errorf("%s has changed %s, which would stay behind: while its node is active, fetch it "+
					"with `orch cp %[1]s:%[2]s FILE`, and deploy that file with --accept empty-data", slot, files[0])
			}
		}
	}
	return nil
}

// checkReadable returns an error if the runtime that has a group's data doesn't respond, so that it can't be copied.
func checkReadable(v state.View, g group, source *api.Node) error {
	for _, row := range g.rows {
		if spec.Runtime(source, row.Runtime).GetUnwritable() {
			continue // a move rescues the data from a disk that only takes no writes
		}
		if absence := presence.Check(v, source.Id, presence.Need{Runtime: row.Runtime}); absence != nil {
			return fmt.Errorf("%s; try again when that is repaired", absence)
		}
	}
	return nil
}

// whyImmovable returns why a row can't leave its node, as the rest of a sentence about it, or "".
func whyImmovable(v state.View, row *api.Volume) string {
	switch {
	case row.PerNode:
		return "belongs to a global service, so each node keeps its own; `orch volume export` saves its data"
	case v.DeclarationOf(row) == state.Unpinned:
		return "is the same on every node, as its stack declares it, so its tasks don't follow a new copy"
	case row.Missing:
		return fmt.Sprintf("is missing on node %q; put it back, or load an archive with `orch volume import`",
			row.NodeName)
	case row.Unowned:
		return fmt.Sprintf("belongs to no cluster; run `orch volume adopt %s` first", row.Id)
	case row.Outdated:
		return fmt.Sprintf("may be out of date since the cluster was restored; choose a copy with "+
			"`orch volume adopt %s --node NODE` first", row.Id)
	case !row.Exists:
		return fmt.Sprintf("doesn't exist on node %q yet; try again when its task has started", row.NodeName)
	}
	if other := usedByOtherStack(v, row, row.NodeId); other != nil {
		return fmt.Sprintf("is also used by stack %q, as %q; a move would leave that stack with the old copy",
			other.Stack(), other.Id)
	}
	return ""
}

// usedByOtherStack returns a row of another stack on a node that is the same folder or external volume as row, or nil.
func usedByOtherStack(v state.View, row *api.Volume, node string) *api.Volume {
	if row.Kind == api.VolumeManaged {
		return nil // its name on the node includes its stack
	}
	for _, other := range v.VolumesAt(node) {
		if other.Stack() == row.Stack() || other.InTrash() || v.Stack(other.Stack()) == nil {
			continue
		}
		if other.Kind == row.Kind && spec.Overlap(other.Name(), row.Name()) {
			return other
		}
	}
	return nil
}
