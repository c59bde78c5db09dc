package phrase

import "orch/engine/api"

// Obstacle is what keeps a task from starting until something else is repaired.
type Obstacle struct {
	Cause string // a code of api.VerdictCause; empty: the wait is an ordinary one, and ends by itself
	Node  string // name of the node that is at fault, if the wait names it
}

// ObstacleOf returns the obstacle that the wait of a task or of an operation on volumes reports. wait may be nil.
func ObstacleOf(wait *api.Phrase) Obstacle {
	if wait == nil {
		return Obstacle{} // most tasks wait for nothing, and each case below allocates its phrases
	}
	switch wait.GetCode() {
	case AwaitsNode("").Code, AwaitsVolumeNode("", "").Code, AwaitsReturn("", "").Code, AwaitsTimeout("", "").Code:
		return Obstacle{api.CauseNodeDown, argument(wait, 0)}
	case VolumeOnDownNode("", "").Code, ReplicaOnDownNode("", "").Code:
		return Obstacle{api.CauseNodeDown, argument(wait, 1)}
	case OnNode("", "").Code, UnobservedWithData("", "", "").Code, UnobservedSingle("", "", "").Code:
		return Obstacle{api.CauseNodeFaulty, argument(wait, 0)}
	case WouldStayDown("", "", "").Code:
		return Obstacle{api.CauseNodeFaulty, argument(wait, 1)}
	case NodeRefuses("", nil).Code, PinnedNodeRefuses("", nil, nil).Code:
		return Obstacle{causeOfMisfit(lastPart(wait)), argument(wait, 0)}
	case noNodeFits:
		return obstacleAmongNodes(wait.Parts)
	case NoNodes.Code, NodeGone.Code, NetworkFull("", "").Code, AwaitsIdleAnchor("", "").Code:
		return Obstacle{Cause: api.CauseNoNode}
	case PinnedGone(nil).Code:
		return Obstacle{Cause: api.CauseData}
	case Overdue(0, nil).Code:
		return Obstacle{Cause: api.CauseDependency}
	case TurnSkipped(0, nil).Code, TurnMissed(0, "").Code:
		return Obstacle{Cause: api.CauseRelease}
	case BackedUp("", nil).Code, Recoverable("", nil).Code, AfterFailure("", nil).Code, MoreInLogs("", nil).Code,
		ForcedMove("", "", nil).Code:
		return ObstacleOf(lastPart(wait)) // these only add to another wait
	case AwaitsVolumeOperation("").Code:
		return Obstacle{} // unlike the other waits for data, it needs no operator
	}
	if IsAboutData(wait) {
		return Obstacle{Cause: api.CauseData}
	}
	return Obstacle{}
}

// AwaitedJobTask returns the id of the job's task that the wait of an operation names, or "". wait may be nil.
func AwaitedJobTask(wait *api.Phrase) string {
	if wait.GetCode() == WithAdvice(nil, nil).Code && len(wait.Parts) > 0 {
		wait = wait.Parts[0]
	}
	if wait.GetCode() != AwaitsJob("").Code {
		return ""
	}
	return argument(wait, 0)
}

// obstacleAmongNodes returns the obstacle of a task that fits on no node. A node that is out of service is the likely
// cause, as the others have never fitted. Only the misfit of a stopped node has that node's name.
func obstacleAmongNodes(misfits []*api.Phrase) Obstacle {
	for _, why := range misfits {
		if causeOfMisfit(why) == api.CauseNodeStopped {
			return Obstacle{api.CauseNodeStopped, argument(why, 0)}
		}
	}
	return Obstacle{Cause: api.CauseNoNode}
}

func causeOfMisfit(why *api.Phrase) string {
	switch why.GetCode() {
	case IsDown.Code:
		return api.CauseNodeDown
	case IsDrainedToStop("").Code:
		return api.CauseNodeStopped
	case CannotUseRuntime("", "").Code:
		return api.CauseNodeFaulty
	case IsPaused.Code, IsDrained.Code:
		return api.CauseNodePaused
	default:
		return api.CauseNoNode
	}
}

func argument(p *api.Phrase, i int) string {
	if i >= len(p.GetArgs()) {
		return ""
	}
	return p.Args[i]
}

func lastPart(p *api.Phrase) *api.Phrase {
	if len(p.GetParts()) == 0 {
		return nil
	}
	return p.Parts[len(p.Parts)-1]
}
