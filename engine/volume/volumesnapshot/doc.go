// Package volumesnapshot decides about the snapshots that rollouts take of volumes: when one is due (op.go, need.go),
// what waits for it (hold.go), how long it is kept (retain.go), and whether a rollback may take the data back to it
// without asking, which is called a rewind (rewind.go). Next is the leader's loop that changes the rows; the control
// loop only reads them. ../DESIGN.md has the reasons. The package is pure.
//
// A snapshot is a row in the trash, which a BackupRun fills in one of two ways. Normally, the run has the single step
// `running`. If the rollout stops the only writer first, the run takes three: `copy` while the old task runs, `stop`
// until that has ended, and `last_pass` while its successor is held.
//
// Variables named row are the live copy of a volume, and those named snap are its snapshot.
package volumesnapshot
