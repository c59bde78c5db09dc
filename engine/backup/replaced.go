package backup

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/internal/span"
)

// replacedAt returns when a restore, a recovery, an import or an undelete last gave a row other data, or else the zero
// time. row may be nil.
func replacedAt(v state.View, row *api.Volume) (at time.Time) {
	if row.GetChosenAt() == nil || proto.Equal(row.ChosenAt, row.CreatedAt) {
		return time.Time{}
	}
	if !wasChosenWithSameData(row) && !wasChosenByEarlierMove(v, row) {
		return row.ChosenAt.AsTime()
	}
	// ChosenAt has been overwritten since.
	for _, recorded := range recordedReplacements(v, row) {
		at = span.Later(at, recorded)
	}
	return at
}

// recordedReplacements returns the times at which a row is known to have got other data, in no order. Undeletes are on
// record, and data that was replaced stays in the trash for two days.
func recordedReplacements(v state.View, row *api.Volume) (times []time.Time) {
	for _, stay := range row.TrashStays {
		times = append(times, stay.To.AsTime())
	}
	for _, old := range v.Copies(row.Id) {
		if old.Trash.GetOperation() != "" && !isLeftByMove(old) {
			times = append(times, old.Trash.At.AsTime())
		}
	}
	return times
}

// wasChosenWithSameData reports whether a row's ChosenAt comes from a move, or from an operation that was given up.
func wasChosenWithSameData(row *api.Volume) bool {
	op, chosenAt := row.Operation, row.ChosenAt.AsTime()
	if op == nil || !chosenAt.After(op.StartedAt.AsTime()) {
		return false
	}
	isDuringOperation := row.Busy() || !chosenAt.After(op.EndedAt.AsTime())
	return isDuringOperation && (op.Kind == api.OperationMove || !op.Committed())
}

// commitSkew is how far apart one commit may date a row and the copy that it has put into the trash.
const commitSkew = time.Minute

// wasChosenByEarlierMove reports whether a row's ChosenAt comes from a move that is no longer its last operation, as
// after a backup that stops its tasks. Only the source of that move shows this, for as long as it is in the trash.
func wasChosenByEarlierMove(v state.View, row *api.Volume) bool {
	return slices.ContainsFunc(v.Copies(row.Id), func(old *api.Volume) bool {
		return isLeftByMove(old) && row.ChosenAt.AsTime().Sub(old.Trash.At.AsTime()).Abs() < commitSkew
	})
}

// rivalOfUndelete returns the copy that went to the trash when a row last came out of it, or nil. row may be nil.
func rivalOfUndelete(v state.View, row *api.Volume) (rival *api.Volume) {
	reason := phrase.TrashReplaced(row.GetGeneration(), row.GetNodeName())
	for _, old := range v.Copies(row.GetId()) {
		isNewer := old.Trash.GetAt().AsTime().After(rival.GetTrash().GetAt().AsTime())
		if isNewer && proto.Equal(old.Trash.ReasonPhrase, reason) {
			rival = old
		}
	}
	return rival
}

// meansPresentData reports whether a request is about the data that a row has now. A time before its last replacement
// means the data that was in use then.
func meansPresentData(v state.View, row *api.Volume, r *api.RestoreVolumeRequest) bool {
	return r.At == nil || !r.At.AsTime().Before(replacedAt(v, row))
}
