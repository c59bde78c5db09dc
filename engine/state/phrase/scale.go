package phrase

// Why the count of a service with autoscale changed.
var (
	ScaleNoRequests = with1[string]("scale_no_requests", "no requests for %s")
	ScaleUnneeded   = with0("scale_unneeded", "nothing that depends on it is running")
	ScaleRequest    = with1[string]("scale_request", "a request arrived at node %s")
	ScaleNeeded     = with1[string]("scale_needed", "%s needs it")
	ScaleProbed     = with1[string]("scale_probed", "the scaling policy of %s probes it")
	ScaleEntered    = with1[string]("scale_entered", "operator %s is connecting to it")
	ScaleBackup     = with1[string]("scale_backup", "the backup of %s needs it")
	ScaleOperation  = with1[string]("scale_operation", "the operation on %s needs it")
	ScaleRelease    = with1[uint64]("scale_release", "release %s has to show that it works")
	ScaleOldAgent   = with1[string]("scale_old_agent", "node %s runs a version of orch that can't wake it")
	ScaleBounds     = with2[int32, int32]("scale_bounds", "its autoscale now allows %s to %s")
	ScaleReleased   = with0("scale_released", "the release has changed the service") // only in simulations
	ScaleReplayed   = with0("scale_replayed", "a request arrived")                   // only in replays
	ScaleBy         = with1[string]("scale_by", "by %s")
)

// Lingers is the wait of a task that drains for longer than usual; see state.IsLingering.
var Lingers = with0("lingers", "scaled away: finishing its last connections and requests")

// LingersAfterMove is like Lingers for a task whose slot has moved for a better balance.
var LingersAfterMove = with0("lingers_after_move", "moved: finishing its last connections and requests")

// LingersAfterUpdate is like Lingers for a task that a new version has replaced.
var LingersAfterUpdate = with0("lingers_after_update", "replaced: finishing its last requests")

// Spare is the wait of a task that a lower count doesn't stop yet; see state.IsSpare.
var Spare = with0("spare", "it stops once the new version has succeeded")
