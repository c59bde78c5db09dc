package phrase

import (
	"time"

	"orch/engine/api"
)

// A wording may change at any time. A code and its operands must stay as they are, since rows have them: declare
// another code instead. Choose one that can be read by itself, as older engines show it in place of a wording.

// Because joins a phrase with its cause.
var Because = with2[*api.Phrase, *api.Phrase]("because", "%s: %s")

var and = with2[*api.Phrase, *api.Phrase]("and", "%s, %s")

// And appends a phrase to a list, which is nil at first.
func And(list, next *api.Phrase) *api.Phrase {
	if list == nil {
		return next
	}
	return and(list, next)
}

// What a task waits for.
var (
	Draining    = with0("draining", "draining: no new connections, finishing in-flight ones")
	NetworkFull = with2[string, string]("network_full", "network %q has no free address left in %s")
	VolumeInUse = with2[string, string]("volume_in_use", "waiting until %s has stopped using its volume %q")

	RestartsSoon  = with0("restarts_soon", "restarting in a moment")
	RestartsAfter = with1[uint32]("restarts_after_failures", "restarting after %s failures in a row")
	AfterFailure  = with2[string, *api.Phrase]("after_failure", "%s; %s")
	MoreInLogs    = with2[string, *api.Phrase]("more_in_logs_of", "%[2]s; more: orch logs %[1]s")

	AwaitsTurn      = with1[uint64]("awaits_turn_in_release", "waiting for its turn in release %s")
	AwaitsTurnAfter = with2[uint64, string]("awaits_turn_after", "waiting for its turn in release %s, after %s")
	TurnSkipped     = with2[uint64, *api.Phrase]("skipped_in_release", "release %s skipped it: %s")
	TurnMissed      = with2[uint64, string]("release_ended_before_turn", "release %s ended (%s) before its turn")

	AwaitsPassword = with2[string, string]("awaits_password", "waiting until %s accepts the new value of secret %q")

	AwaitsAnchorTask = with1[string]("awaits_task_of", "waiting until %s has a task")
	AwaitsAnchorNode = with1[string]("awaits_node_of", "waiting until %s has a node")
	StaysWithVolume  = with2[string, *api.Phrase]("stays_with_volume", "%[2]s, but its volume %[1]q is here")
	AwaitsNode       = with1[string]("awaits_node", "node %q is down")
	AwaitsVolumeNode = with2[string, string]("awaits_node_of_volume", "node %q, which holds its volume %q, is down")

	StopsLater         = with0("stops_later", "it stops once the service's other tasks are ready again")
	LeavesLater        = with0("leaves_later", "it moves once the service's other tasks are ready again")
	MinAvailable       = with2[string, *api.Phrase]("min_available", "%[2]s (min_available is %[1]s)")
	MaxSurge           = with1[string]("max_surge", "its replacement has to wait: max_surge is %s")
	SuccessorWaits     = with1[*api.Phrase]("successor_waits", "its replacement can't start yet: %s")
	WouldNotStartAgain = with0("would_not_start_again", "it would not be started again")
)

// What a task's dependency lacks.
var (
	AwaitsDependency = with3[string, string, *api.Phrase]("awaits_dependency", "waiting until %s is %s: %s")
	Overdue          = with2[time.Duration, *api.Phrase]("overdue",
		"%[2]s (longer than the timeout of %[1]s in depends_on)")

	DependencyMissing   = with0("dependency_missing", "it doesn't exist")
	DependencyStopped   = with1[string]("dependency_stack_stopped", "stack %q is stopped")
	DependencyAsleep    = with0("dependency_asleep", "it is asleep")
	DependencyWakes     = with2[string, *api.Phrase]("dependency_wakes", "%s, which it needs, has to wake: %s")
	DependencyHasNoTask = with0("dependency_has_no_task", "it has no task yet")
	DependencyPartly    = with3[int, int, *api.Phrase]("dependency_partly_met", "%s of %s so far, %s")

	RoleVacant  = with1[string]("role_vacant", "no task has the role %q")
	RoleUnready = with2[string, string]("role_unready", "%s has the role %q, but isn't ready")

	JobNotRun    = with0("job_not_run", "it hasn't run yet")
	JobFailed    = with0("job_failed", "it failed")
	JobCancelled = with0("job_cancelled", "it was cancelled")
	JobRunning   = with0("job_running", "it is running")

	SlotFailed    = with1[string]("slot_failed", "%s failed")
	SlotWaits     = with1[string]("slot_waits", "%s is waiting")
	SlotPlacing   = with1[string]("slot_being_placed", "%s is being placed")
	SlotPreparing = with1[string]("slot_being_prepared", "%s is being prepared")
	SlotStarting  = with1[string]("slot_starting", "%s is starting")
	SlotCompleted = with1[string]("slot_completed", "%s has exited with code 0 and isn't restarted")
	SlotUnready   = with1[string]("slot_not_ready", "%s isn't ready")
)

// Why a task stops, leaves its node or is lost.
var (
	ServiceRemoved  = with0("service_removed", "the service was removed")
	StackStopped    = with0("stack_stopped", "the stack was stopped")
	SlotUnwanted    = with0("slot_unwanted", "its slot is no longer wanted")
	NeverPlaced     = with0("superseded_before_placement", "superseded before it had a node")
	NeverNeeded     = with0("superseded_before_use", "superseded before it was needed")
	ReplacedBy      = with1[string]("replaced_by", "replaced by %s")
	StaysUnready    = with0("stays_unready", "it kept failing its health check")
	MakesRoom       = with0("makes_room", "making room for the next version")
	ServesAgain     = with1[string]("predecessor_serves_again", "%s is serving again")
	RunsOn          = with1[string]("predecessor_runs_on", "%s keeps running")
	RunEnded        = with0("run_ended", "its run has ended")
	NewerRun        = with0("newer_run", "a newer run started")
	NodeRemoved     = with0("node_removed", "its node was removed")
	NodeDown        = with1[string]("node_down", "node %s is down")
	NodeDrained     = with1[string]("node_drained", "node %q is drained")
	NodeCannotStart = with2[string, string]("node_cannot_start_it", "node %q can't start it: %s")
	NodeFails       = with2[string, string]("node_fails_constraint", "node %q fails %q")
	NodeLacksAnchor = with2[string, string]("node_has_no_task_of", "node %q has no task of %s")
	AnchorElsewhere = with2[string, string]("anchor_elsewhere", "%s is on node %q")

	InDomain       = with2[string, *api.Phrase]("in_domain", "%s of %s")
	FewerOfService = with4[string, int, string, int]("fewer_of_service",
		"node %q has %s of %q, and its current node has %s")
	Crowded    = with0("crowded", "all replicas were on one node")
	FewerTasks = with3[string, int, int]("fewer_tasks",
		"node %q has %s tasks in total, and its current node has %s")
)

// VolumeAbandoned is the note of a task that starts without its slot's data.
var VolumeAbandoned = with1[string]("volume_abandoned", "started on an empty volume: the one on node %q was abandoned")

// Why a job's run has ended.
var (
	CancelledBy       = with1[string]("cancelled_by", "cancelled by %s")
	ReplacedByRunOf   = with1[string]("replaced_by_run_of", "replaced by a run that %s started")
	ReplacedByNextRun = with0("replaced_by_next_run", "replaced by the next run")
	NewerVersion      = with0("newer_version", "a newer version replaced it")
	TimedOut          = with1[time.Duration]("timed_out", "it took longer than its timeout of %s")
	StillWaiting      = with2[string, *api.Phrase]("task_never_started", "%s never started: %s")
	WaitedToStart     = with2[string, time.Duration]("waited_to_start", "%s waited %s to start")
	NodeWasNotUp      = with1[string]("node_was_not_up", "node %s wasn't up yet")
	StartedTooLate    = with1[time.Duration]("starting_deadline_missed", "it could not start within %s")
	AttemptFailed     = with0("attempt_failed", "1 attempt failed")
	AttemptsFailed    = with1[int]("attempts_failed", "%s attempts failed")
	ReleaseRolledBack = with1[uint64]("release_rolled_back", "release %s was rolled back")
	AsBeforeRelease   = with1[uint64]("as_before_release", "as before release %s")
)

// Why a rollout, one of its ops, a release or one of its steps has ended or is rolled back.
var (
	NewerRelease      = with0("newer_release", "a newer release replaced it")
	DeclaredAgain     = with0("declared_again", "the service was declared again")
	NeverStarted      = with1[uint64]("never_started", "it never started: release %s failed")
	PausedBy          = with1[string]("paused_by", "paused by %s")
	AbortedBy         = with1[string]("aborted_by", "aborted by %s")
	RolloutRolledBack = with0("rollout_rolled_back", "interrupted by the rollback")
	RollbackFailed    = with1[*api.Phrase]("rollback_failed", "the rollback failed too: %s")
	TooManyOps        = with1[int]("too_many_ops",
		"the strategy took more than %s ops; is there a loop that never ends?")
	UnknownOp = with1[string]("unknown_op", "the strategy asked for an unknown op %q")

	StepFailed       = with2[string, *api.Phrase]("step_failed", "%s: %s")
	StepRemoved      = with0("removed", "it was removed")
	DependencyFailed = with1[string]("dependency_failed", "%q, which it depends on, failed")
)

// Why a node is down or up. Only simulations use the last two.
var (
	NotConnected    = with0("not_connected_yet", "not connected yet")
	NoHeartbeat     = with1[time.Duration]("no_heartbeat", "no heartbeat for %s")
	HeartbeatsEnded = with0("heartbeats_ended", "its heartbeats ended")
	AgentCameBack   = with0("agent_came_back", "its agent came back")
)
