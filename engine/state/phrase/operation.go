package phrase

import (
	"slices"
	"time"

	"orch/engine/api"
)

// What operations on volumes mean for tasks.
var (
	AwaitsCommit = with2[string, string]("awaits_commit_of_volume", "waiting for the %s of volume %q")
	StopsForCopy = with2[string, string]("stops_for_volume_operation", "stopped for the %s of volume %q")
	NotNeeded    = with0("volume_operation_ended", "the operation that it was prepared for has ended")
	DataReplaced = with1[string]("volume_replaced", "the data of volume %q has moved or was replaced")
	RecoveredOn  = with2[string, string]("volume_recovered_elsewhere", "volume %q was recovered on node %q")
	HeldByVolume = with2[string, string]("drain_held_by_volume", "node %[1]q is drained, but volume %[2]q keeps the "+
		"task there; `orch node drain %[1]s --volumes` moves both, and --stop stops the task")
)

// What an operation on volumes waits for.
var (
	StopTooLong = with4[time.Duration, time.Duration, time.Duration, *api.Phrase]("stop_too_long",
		"the tasks would be stopped for about %s (%s for the last pass, plus the time that they take to start), "+
			"longer than the limit of %s; %s")
	AllowLongerStop = with3[string, string, time.Duration]("allow_longer_stop",
		"to accept that, run `orch volume move %s %s --max-stop %s`")
	AwaitsJob      = with1[string]("awaits_job_on_volume", "waiting until job task %s has ended")
	AwaitsLostTask = with1[string]("awaits_lost_task",
		"waiting until %s, which was lost with its node, can't be running")
)

// Why an operation on volumes has failed.
var (
	NoRoom = with3[string, string, string]("no_room_for_volumes",
		"node %q has %s free, but %s are needed, including a margin")
	PurgeHint = with2[string, string]("purge_for_room_hint",
		"the node has data in the trash: `orch volume ls --trash` lists it, and if you don't need a copy, a command "+
			"such as `orch volume purge %s %s` frees its room")
	MakeRoomHint   = with0("make_room_hint", "make room there, and run the same restore again")
	MakeRoomOrMove = with1[string]("make_room_or_move_hint", "make room there, or move the volume to another "+
		"node with `orch volume move %s`, and then run the same restore again")

	WorkFailed    = with3[string, string, *api.Phrase]("volume_work_failed", "volume %q on node %q: %s")
	StepTimedOut  = with2[string, time.Duration]("volume_step_timed_out", "step %q didn't finish within %s")
	WaitedTooLong = with2[time.Duration, *api.Phrase]("volume_wait_timed_out", "gave up after waiting for %s: %s")
	StopTimedOut  = with0("volume_stop_timed_out", "the tasks were stopped for too long")
	NodeLeft      = with0("volume_node_removed", "one of its nodes was removed")
	StackReleased = with1[uint64]("stack_released_meanwhile", "the stack was changed meanwhile, by release %s")
	StackStarted  = with0("stack_started", "the stack was started")
	StackRemoved  = with0("stack_removed", "the stack was removed")
	RowChanged    = with1[string]("volume_changed_meanwhile", "volume %q was removed, replaced or lost meanwhile")
	NotPrepared   = with3[string, string, *api.Phrase]("successor_not_prepared", "cannot prepare %s on node %q: %s")
	MayStillRun   = with1[string]("task_may_still_run", "%s was lost with its node, so it may still be running")
	FailsOnTarget = with3[string, string, *api.Phrase]("fails_after_commit", "%s fails on node %q: %s")
	NotReady      = with2[string, time.Duration]("not_ready_after_commit", "%s wasn't ready within %s")

	RunGone         = with0("backup_run_gone", "the run that did its work is gone")
	OperationGone   = with0("volume_operation_gone", "the operation on its volume has ended")
	LastPassTooLong = with1[time.Duration]("last_pass_too_long", "the last pass took longer than max_pause (%s), so "+
		"the tasks were started again; raise max_pause in the volume's backup()")
	DataReturned = with2[string, string]("lost_volume_returned",
		"node %[2]q is back with volume %[1]q, so its tasks keep that data, and nothing is lost")

	// StaysOnTarget says why a failure after the commit isn't undone, and how to undo it.
	StaysOnTarget = with3[string, *api.Phrase, *api.Phrase]("stays_on_target",
		"%[2]s; the data stays on node %[1]q, as tasks may have written to it; %[3]s")
	UndeleteHint = with2[string, string]("undelete_hint",
		"to return to the old copy and lose those writes, run `orch volume undelete %s --node %s`")
	OldCopyHint = with2[string, string]("old_copy_hint", "the old copy of %q is still on node %q, unchanged")
	NoOldCopy   = with0("no_old_copy", "there is no older copy")
)

// Why an operation has put a volume into the trash.
var (
	MovedTo           = with1[string]("moved_to_node", "moved to node %q")
	ReplacedByImport  = with0("replaced_by_import", "replaced by an import")
	ReplacedByRestore = with0("replaced_by_restore", "replaced by a backup")
	Orphaned          = with0("orphaned_by_recovery", "orphaned: recovered from a backup while its node was lost")
	Unfinished        = with1[string]("unfinished_copy", "left over from an unfinished %s")
)

// AwaitsCommonStop is the wait of a task whose data was replaced together with the data of another one.
var AwaitsCommonStop = with1[string]("awaits_common_stop", "waiting until %s has stopped using the replaced data")

// What the pause of a stack means for its tasks and its restore.
var (
	StopsForPause     = with1[string]("stops_for_pause", "stopped while the data of volume %q is replaced")
	AwaitsPausedTasks = with0("awaits_paused_tasks", "waiting until all tasks have stopped using the replaced data")
	AwaitsDatabase    = with1[string]("awaits_database", "waiting until the database is ready on volume %q")
	DatabaseIsOverdue = with2[string, string]("database_is_overdue", "waiting until the server of volume %[1]q runs, "+
		"because its peers may still have the replaced data; `orch ps %[2]s` shows why it doesn't, and `orch volume "+
		"undelete %[2]s` returns to that data")
	CancelJobHint = with1[string]("cancel_job_hint", "`orch job cancel %s` ends it now")
)

// What an operator can do if tasks don't become ready after a restore.
var (
	WithAdvice    = with2[*api.Phrase, *api.Phrase]("with_advice", "%s; %s")
	MigrationHint = with1[string]("migration_hint", "if the restored data needs a migration, run `orch job run %s`")
	ThenRunJob    = with2[string, *api.Phrase]("then_run_job", "%[2]s, and then `orch job run %[1]s`")
	ReverseHint   = with1[string]("reverse_hint", "to return to the previous data, run `%s`")
	ReversedBy    = with1[string]("reversed_by", "%s has returned to the previous data")
)

// IsStopForData reports whether a task's reason to stop is an operation on volumes, or an undelete.
func IsStopForData(reason *api.Phrase) bool { return slices.Contains(stopsForData, reason.GetCode()) }

var stopsForData = []string{StopsForCopy("", "").Code, StopsForPause("").Code, DataReplaced("").Code}
