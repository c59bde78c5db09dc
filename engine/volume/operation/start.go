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
	return volume.Reword(why, refuse(state.InUse, "cannot %s volume %q: %v", verb, id, why))
}

// refuseUnknown returns the refusal for a volume that has no row outside the trash.
func refuseUnknown(v state.View, id string) error {
	if copies := v.Copies(id); len(copies) > 0 {
		return volume.Trashed.Refuse(copies[0], refuse(state.NotFound, "volume %q is in the trash", id))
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
