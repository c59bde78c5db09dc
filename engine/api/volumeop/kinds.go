// Package volumeop is the table of operations on volumes: the steps of each kind, the traits in which the kinds differ,
// and their wording. The leader takes the steps in the order given here. engine/volume/DESIGN.md has the reasons.
package volumeop

import (
	"slices"

	"orch/engine/api"
)

// Kind describes a kind of operation.
type Kind struct {
	Steps []string // in their order; the change to api.VolumeStart is the commit

	Transfers   bool // the target copies the data from the source's agent
	Restores    bool // a BackupRun fills each row from a backup
	KeepsData   bool // there is no new generation: the tasks start again on the same data
	NeedsSource bool // it fails if the node that has the old data goes down
	Fences      bool // it replaces lost data, and gives up the tasks of a source that is down
	// Routine work gives way to changes of the stack. Operators only see its BackupRun, so it has no events, metrics
	// or findings of its own.
	Routine bool

	Noun   string // its name in sentences
	Doing  string // the state of its volumes
	Title  Text   // the heading above its steps
	Done   Text   // the message once it has succeeded
	Cancel Text   // the command that cancels it
	Retry  Text   // the advice after a failure before the commit
}

var restoreSteps = []string{api.VolumeRestoring, api.VolumePrepare, api.VolumeStop, api.VolumeStart, api.VolumeMonitor}

// Kinds has all kinds, by VolumeOperation.kind.
var Kinds = map[string]Kind{
	api.OperationMove: {
		Steps: []string{
			api.VolumeCheck, api.VolumePrepare, api.VolumeCopy, api.VolumeStop, api.VolumeLastPass, api.VolumeStart,
			api.VolumeMonitor,
		},
		Transfers:   true,
		NeedsSource: true,
		Noun:        "move",
		Doing:       "moving",
		Title:       "Move from {source} to {target}",
		Done:        "Moved {volume} to {target}",
		Cancel:      "orch volume move {volume} --cancel",
		Retry:       "its data is still on {source}; `orch volume move {volume}` tries again",
	},
	api.OperationImport: {
		Steps:  []string{api.VolumeReceive, api.VolumePrepare, api.VolumeStop, api.VolumeStart, api.VolumeMonitor},
		Noun:   "import",
		Doing:  "importing",
		Title:  "Import on {target}",
		Done:   "Imported {volume} on {target}",
		Cancel: "orch volume move {volume} --cancel",
		Retry:  "its data is unchanged; `orch volume import {volume} FILE` tries again",
	},
	api.OperationRestore: {
		Steps:       restoreSteps,
		Restores:    true,
		NeedsSource: true,
		Noun:        "restore",
		Doing:       "restoring",
		Title:       "Restore on {target}",
		Done:        "Restored {volume} on {target}",
		Cancel:      "orch volume restore {volume} --cancel",
		Retry:       "its data is unchanged; `orch volume restore {volume}` replaces it with the newest backup",
	},
	api.OperationRecover: {
		Steps:    restoreSteps,
		Restores: true,
		Fences:   true,
		Noun:     "recovery",
		Doing:    "recovering",
		Title:    "Recovery on {target}",
		Done:     "Recovered {volume} on {target}",
		Cancel:   "orch volume recover {volume} --cancel",
		Retry:    "its data is unchanged; `orch volume recover {volume}` tries again",
	},
	api.OperationBackup: {
		Steps:       []string{api.VolumeCopy, api.VolumePrepare, api.VolumeStop, api.VolumeLastPass, api.VolumeStart},
		KeepsData:   true,
		NeedsSource: true,
		Routine:     true,
		Noun:        "backup",
		Doing:       "backing up",
		Title:       "Backup on {target}",
		Cancel:      "orch backup cancel {volume}",
	},
}

// Of returns the kind of an operation, which may be nil. A kind of a newer engine has no steps or traits, and is called
// by its name.
func Of(op *api.VolumeOperation) Kind {
	name := op.GetKind()
	if k, known := Kinds[name]; known {
		return k
	}
	return Kind{
		Noun:   name,
		Doing:  name,
		Title:  Text(name),
		Done:   Text("Finished the " + name + " of {volume}"),
		Cancel: Kinds[api.OperationMove].Cancel,
		Retry:  "see `orch volume ls`",
	}
}

// Has reports whether a kind has a step.
func (k Kind) Has(step string) bool { return slices.Contains(k.Steps, step) }

// CancelCommand returns the command that cancels a row's operation.
func CancelCommand(row *api.Volume) string {
	return Of(row.Operation).Cancel.Fill(Argument(row), "", "")
}

// HowToEnd returns the advice for an operator whose request has to wait for a row's operation.
func HowToEnd(row *api.Volume) string {
	if row.Operation.Committed() { // it can't be cancelled any more
		return "wait until its tasks are ready, or stop them with `orch stack stop " + row.Stack() + "`"
	}
	return "wait for its end, or cancel it with `" + CancelCommand(row) + "`"
}

// Argument returns how commands name a row's operation: by its volume, or by its stack if it restores all of that.
func Argument(row *api.Volume) string {
	if row.Operation.GetOfStack() {
		return row.Stack()
	}
	return row.Id
}

// MakeRoomAdvice ends the error of a node that lacks the room for a backup. The leader recognizes that error by it.
const MakeRoomAdvice = "make room there, or choose another node with --node"
