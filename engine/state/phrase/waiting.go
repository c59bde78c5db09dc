package phrase

import "orch/engine/api"

// Why a task waits for another task or for a node, although it could run elsewhere.
var (
	AwaitsReturn = with2[string, string]("awaits_return_of_node",
		"node %[1]q is down, and %[2]s may still run there, so no other task starts: "+
			"bring the node back, or `orch node rm %[1]s` if it is off for good")
	AwaitsTimeout = with2[string, string]("awaits_timeout_on_node",
		"node %[1]q is down, and %[2]s may still run there, so no other task starts: "+
			"bring the node back, or `orch node rm %[1]s` if it is off for good, or wait for the job's timeout")
	AwaitsIdleAnchor = with2[string, string]("awaits_task_of_idle",
		"waiting until %s has a task, which it won't at 0 replicas: run `orch service scale %s=1`")
	AwaitsEnd        = with1[string]("awaits_end_of", "waiting until %s has ended")
	AwaitsFormerNode = with1[string]("awaits_former_node", "waiting a few seconds for its former node %q")
)

// LostWithNode is why a run fails whose task was on a node that was removed.
var LostWithNode = with1[string]("lost_with_node",
	"the node of %s was removed, so it is unknown how much of its work is done")

// StoppedTooLate is why a run fails whose task started while it was being moved off a node with an unusable runtime.
var StoppedTooLate = with1[string]("stopped_too_late",
	"%s started just as it was about to leave its node, and was stopped, so it is unknown how much of its work is done")

// IsNoNodeFits reports whether p is a result of NoNodeFits.
func IsNoNodeFits(p *api.Phrase) bool { return p.GetCode() == noNodeFits }
