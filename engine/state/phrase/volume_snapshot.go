package phrase

import "orch/engine/api"

// The snapshots that rollouts take of volumes.
var (
	TrashSnapshot = with1[uint64]("trash_snapshot", "snapshot from before release %s")
	TrashRewound  = with1[uint64]("trash_replaced_by_snapshot", "replaced by its snapshot from before release %s")

	AwaitsSnapshot = with1[string]("awaits_snapshot", "waiting for the snapshot of volume %q")
	AwaitsOutgoing = with1[string]("awaits_outgoing_task", "waiting until %s has ended, to restore the snapshot")
	DataGoesBack   = with0("data_goes_back", "the data goes back to its snapshot")

	SnapshotFailed     = with2[string, *api.Phrase]("snapshot_failed", "cannot take a snapshot of volume %q: %s")
	SnapshotIsOptional = with0("snapshot_is_optional", "to go without one, add --accept no-snapshot")
	SnapshotNeedless   = with0("snapshot_needless", "no rollout waits for it any more")
	SnapshotPurged     = with0("snapshot_purged", "it was purged before it was complete")
	SnapshotNoNode     = with1[string]("snapshot_node_not_up", "its node %q is down or was removed")
	SnapshotOldAgent   = with1[string]("snapshot_agent_too_old",
		"the agent of node %q is too old for that; upgrade it with `orch bootstrap`")
	SnapshotNoData = with1[string]("snapshot_without_data",
		"its data on node %q is missing or in doubt; `orch volume ls` says what to do")

	DataWentBack = with2[string, *api.Phrase]("data_went_back", "%[2]s; the data of %[1]s went back to its snapshot")
	DataStayed   = with3[string, string, *api.Phrase]("data_stayed", "%[3]s; the data of %[1]s was not taken back, "+
		"as tasks may have served since its snapshot: `orch stack rollback %[2]s --data` shows what that would drop")
)
