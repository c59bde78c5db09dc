package operation

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/state"
	"orch/engine/volume"
)

// Started is the answer to a request for an operation.
type Started struct {
	Change    *api.ChangeVolumes   // to be proposed; nil: the request changes nothing
	Rows      []*api.Volume        // that take part, as they are after the change
	Operation *api.VolumeOperation // of the first row; nil: the volume is already where it should be
	Displaced []*api.Volume        // unused copies on the target of a move, which Change puts into the trash
	Runs      []*api.BackupRun     // of a restore, one for each row; they go into the same entry as Change
}

// begin returns the change that starts an operation on the rows of a group. It completes op, and gives each row its own
// clone of it, with the generation that the row will have after the commit. It notes the stack's release and whether it
// is stopped, as the operation fails if either changes before the commit.
func begin(v state.View, g group, op *api.VolumeOperation, now time.Time) *Started {
	stack := v.Stack(g.rows[0].Stack())
	op.Slots = g.slots()
	op.Release = stack.GetRelease()
	op.StackStopped = stack.GetStopped()
	op.Step = volumeop.Of(op).Steps[0]
	op.Seq = 1
	op.StartedAt = timestamppb.New(now)
	op.StepAt = timestamppb.New(now)
	for _, row := range g.rows {
		op.Rows = append(op.Rows, row.Key())
	}
	s := &Started{}
	for _, row := range g.rows {
		row = proto.CloneOf(row)
		row.Operation = proto.CloneOf(op)
		if row.Kind == api.VolumeManaged {
			_, next := v.NextCopy(row.Id)
			row.Operation.Generation = max(next, row.Generation+1) // the row may be new, and not in the view
		}
		s.Rows = append(s.Rows, row)
	}
	s.Change = &api.ChangeVolumes{Put: s.Rows}
	s.Operation = s.Rows[0].Operation
	return s
}

func refuse(kind state.RefusalKind, format string, args ...any) error {
	return &state.Refusal{Kind: kind, Text: fmt.Sprintf(format, args...)}
}

// firstError returns the first error that isn't nil, or nil.
func firstError(errs ...error) error { return cmp.Or(errs...) }

// cannot returns the refusal of an operation that the state of the cluster doesn't allow now.
func cannot(verb, id string, why error) error {
	return refuse(state.InUse, "cannot %s volume %q: %v", verb, id, why)
}

// checkRecorded refuses operations in a cluster whose volumes have no rows yet.
func checkRecorded(v state.View, verb, id string) error {
	if v.Cluster().GetVolumesRecorded() {
		return nil
	}
	return refuse(state.InUse, "cannot %s volume %q until all engines run this version of orch: upgrade them; "+
		"`orch node ls` shows their versions", verb, id)
}

// refuseUnknown returns the refusal for a volume that has no row outside the trash.
func refuseUnknown(v state.View, id string) error {
	if len(v.Copies(id)) > 0 {
		return refuse(state.NotFound, "volume %q is in the trash; `orch volume undelete %s` brings it back", id, id)
	}
	return volume.Unknown(v, id)
}

// NodeNames lists the nodes of rows.
func NodeNames(rows []*api.Volume) string {
	var names []string
	for _, row := range rows {
		names = append(names, row.NodeName)
	}
	slices.Sort(names)
	return strings.Join(slices.Compact(names), ", ")
}

// checkAgent returns why a node can't take part in an operation, or nil.
func checkAgent(n *api.Node) error {
	switch {
	case n.Status != api.NodeUp:
		return fmt.Errorf("node %q is down", n.Name)
	case !state.KnowsRows(n):
		return fmt.Errorf("node %q runs an older orch, which can't copy volumes: upgrade it", n.Name)
	}
	return nil
}

// checkIdle returns which other operation a group takes part in, or nil.
func checkIdle(v state.View, g group) error {
	rows := slices.Clone(g.rows)
	for _, slot := range g.slots() {
		rows = append(rows, v.LastOperationRow(slot)) // a slot may take part through another of its volumes; may be nil
	}
	for _, row := range rows {
		if !row.Busy() {
			continue
		}
		kind := volumeop.Of(row.Operation) // only a backup is Routine
		switch {
		case kind.Routine && row.Operation.Committed():
			return fmt.Errorf("the tasks of %q are starting again after a backup; try again when they are ready",
				row.Id)
		case kind.Routine:
			return fmt.Errorf("a backup of %q is in progress; wait for it, or run `%s`",
				row.Id, volumeop.CancelCommand(row))
		case row.Operation.Committed():
			return fmt.Errorf("the %s of %q is still monitoring its tasks; try again when it has ended",
				kind.Noun, row.Id)
		default:
			return fmt.Errorf("the %s of %q to node %q is in progress; wait for it, or run `%s`",
				kind.Noun, row.Id, v.Node(row.Operation.Target).GetName(), volumeop.CancelCommand(row))
		}
	}
	return nil
}

// checkSettled returns why it is unclear which tasks a group should have after an operation, or nil.
func checkSettled(v state.View, g group) error {
	stack := g.rows[0].Stack()
	if v.Stack(stack).GetRemoved() {
		return fmt.Errorf("stack %q is being removed; try again when it is gone", stack)
	}
	// A release only counts if the group has placed tasks. Otherwise it may be waiting for this very operation. Nor
	// does it count in a stopped stack, where it replaces no tasks.
	placed := slices.ContainsFunc(g.slots(), func(slot string) bool {
		return slices.ContainsFunc(v.TasksIn(slot), isLiveOnNode)
	})
	for _, r := range v.Releases(stack) {
		if placed && r.Outcome == "" && !v.Stack(stack).GetStopped() {
			return fmt.Errorf("release %d of stack %q is in progress; try again when it has ended (%s)",
				r.Number, stack, adviceIfStuck(v, stack))
		}
	}
	return checkHalted(v, g)
}

// adviceIfStuck says how to get past a release that doesn't end. An abort only works for a rollout that can go back to
// another version, so it is no use in a first deployment or during a rollback.
func adviceIfStuck(v state.View, stack string) string {
	for _, svc := range v.ServicesOf(stack) {
		r := v.Rollout(svc.RolloutId)
		canGoBack := r.GetPhase() == api.PhaseForward && r.From != nil && r.FromVersion != r.ToVersion
		if canGoBack && (r.Outcome == "" || state.Halted(r)) {
			return "`orch rollout abort` ends a rollout that is stuck"
		}
	}
	return fmt.Sprintf("if it is stuck, run `orch stack stop %s` first, and `orch stack start %[1]s` afterward", stack)
}

// checkHalted returns which rollout of a group's services waits for an operator, or nil.
func checkHalted(v state.View, g group) error {
	for _, slot := range g.slots() {
		if svc := g.users[slot].svc; state.Halted(v.Rollout(svc.RolloutId)) {
			return fmt.Errorf("the rollout of %s waits for an operator; `orch rollout inspect %s` shows why",
				svc.Id, svc.Id)
		}
	}
	return nil
}

// Rows returns the rows that take or took part in an operation, by its id.
func Rows(v state.View, id string) []*api.Volume {
	takesPart := func(row *api.Volume) bool { return row.Operation != nil && row.Operation.Id == id }
	if rows := filter(v.BusyVolumes(), takesPart); len(rows) > 0 {
		return rows
	}
	return filter(v.Volumes(), takesPart) // only an operation that has ended needs a search of all rows
}

// filter returns the rows that match, in a new slice.
func filter(rows []*api.Volume, matches func(*api.Volume) bool) (matching []*api.Volume) {
	for _, row := range rows {
		if matches(row) {
			matching = append(matching, row)
		}
	}
	return matching
}
