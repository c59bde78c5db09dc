// Package volumesnapshot decides about the snapshots that rollouts take of volumes: when one is due, what waits for it,
// how long it is kept, and whether a rollback may take the data back to it without asking. Next is the leader's loop
// that changes the rows; the control loop only reads them. ../DESIGN.md has the reasons. The package is pure.
package volumesnapshot
