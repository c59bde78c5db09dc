// Package backup decides about backups: when runs start and how they end, which backups are kept, and how well each
// volume is protected. It is pure; nodes and the leader do the work. DESIGN.md has the reasons.
//
// The leader's loop starts in planner.go, operators' requests in request.go and restore.go, and statuses in status.go.
// The code uses these terms:
//
//   - A subject is a volume or the cluster's state. It has one repository on each target that it is backed up to.
//   - A row is an api.Volume: the record of one copy of a volume on one node. Its generation changes whenever its data
//     is replaced or moved.
//   - A track has its own schedule and retention: it is one copy of a volume, or the cluster's state on one target.
//     It is declared if it should get new backups.
//   - A run is one piece of work. It is open until it has ended, and queued until it has started. It is requested if
//     an operator has asked for it, and scheduled otherwise. A forget run removes expired backups from their target.
//   - A check, or verification, restores a backup to prove it. A backup is verified if it has passed its check,
//     refuted if it has failed it, and good unless it is refuted.
//   - A set is the tracks of a stack that are backed up together, in the order of their ranks: databases before files.
//     A backup follows another one if that was complete before it began.
package backup
