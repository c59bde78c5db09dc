// Package operation moves volumes to other nodes, replaces their data by imports and backups, and stops their tasks for
// a backup. Move, Import, Restore, Recover, StopForBackup and Cancel return the change that starts or ends an
// operation; Next returns the steps that are due after that. All of them are pure, and their changes are
// compare-and-set, so any leader continues. Package volumeop has the steps, and ../DESIGN.md their reasons.
package operation
