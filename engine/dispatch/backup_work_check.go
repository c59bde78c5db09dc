package dispatch

import (
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

// maxWorkText is the most bytes of a text in a node's report that the log gets.
const maxWorkText = 4 << 10

// maxRemaining is the most ids of snapshots in a report that the log gets.
const maxRemaining = 10_000

// maxWorkDetails is the most bytes that the log gets of a folder's attributes and a repository's damage.
const maxWorkDetails = 256 << 10

// checkedWork returns a node's work as it is stored: limited in size, and without implausible values.
func checkedWork(run *api.BackupRun, reported *api.BackupWork, now time.Time) *api.BackupWork {
	w := proto.CloneOf(reported)
	w.ProtoReflect().SetUnknown(nil) // fields that this engine doesn't know would escape the limits below
	w.ErrorCode = shortened(w.ErrorCode)
	w.Error = shortened(w.Error)
	w.Mark = shortened(w.Mark) // identifies the folder that a restore or a volume snapshot has filled
	w.Doing, w.Done = "", 0    // progress isn't stored
	w.Replayed = checkedReplay(run, w.Replayed)

	// A backup has either the single step BackupRunning, or several steps that end with BackupUpload.
	uploads := run.Kind == api.RunBackup && (w.Step == api.BackupRunning || w.Step == api.BackupUpload)
	switch {
	case !uploads || w.Error != "":
		w.Snapshot = "" // only a successful upload makes one
	case isInvalidID(w.Snapshot):
		failWork(w, "the node reported no valid id of a snapshot")
	case w.TakenAt == nil: // a valid snapshot, but without its time
		w.TakenAt = run.CreatedAt
	}
	if proto.Size(w.Root)+proto.Size(w.Damage) > maxWorkDetails {
		w.Root, w.Damage = nil, nil
		failWork(w, "the node's report is too large")
	}
	if run.DeletesRepository {
		// The run was meant to delete the repository, and these snapshots have prevented that. A part of them will do.
		w.Remaining = slices.DeleteFunc(w.Remaining[:min(len(w.Remaining), maxRemaining)], isInvalidID)
	} else {
		checkRemainingBackups(w)
	}

	// Schedules, retention and alerts rely on this time, and the node's clock may be wrong.
	if w.TakenAt != nil && w.TakenAt.AsTime().After(now) {
		w.TakenAt = timestamppb.New(now)
	}
	if w.TakenAt != nil && w.TakenAt.AsTime().Before(run.CreatedAt.AsTime()) {
		w.TakenAt = run.CreatedAt
	}
	return w
}

// checkedReplay returns the result of a replay as it is stored, or nil unless the run has a valid one.
func checkedReplay(run *api.BackupRun, reported *api.HistorySpan) *api.HistorySpan {
	if run.Replay == nil || !reported.GetTo().IsValid() {
		return nil
	}
	return &api.HistorySpan{Id: shortened(reported.Id), To: timestamppb.New(reported.To.AsTime())}
}

// checkRemainingBackups checks the list of restic snapshots that a backup reports if its repository has lost one. All
// backups that the list lacks are then given up, so an incomplete list is worse than none. A complete one has at least
// the snapshot that was just made, so failed work keeps no list.
func checkRemainingBackups(w *api.BackupWork) {
	isPlausible := slices.Contains(w.Remaining, w.Snapshot) && !slices.ContainsFunc(w.Remaining, isInvalidID)
	if !isPlausible {
		w.Remaining = nil
		return
	}
	if len(w.Remaining) > maxRemaining {
		w.Remaining = nil
		failWork(w, "the repository has lost a backup, and has too many snapshots to check the others; "+
			"remove the lost one with `orch backup rm`")
	}
}

func failWork(w *api.BackupWork, reason string) {
	w.Snapshot = ""
	w.Error = reason
	w.ErrorCode = api.BackupErrorOther
}

// isInvalidID reports whether id is anything but the full id of a restic snapshot: 64 hexadecimal digits.
func isInvalidID(id string) bool { return len(id) != 64 || strings.Trim(id, "0123456789abcdef") != "" }

// shortened returns text without its middle if it is too long: an error starts with what failed, and ends with why.
func shortened(text string) string {
	if len(text) <= maxWorkText {
		return text
	}
	const gap = " ... "
	half := (maxWorkText - len(gap)) / 2
	return strings.ToValidUTF8(text[:half]+gap+text[len(text)-half:], "")
}
