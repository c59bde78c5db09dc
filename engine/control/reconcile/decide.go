package reconcile

// The decisions about one slot. The names in brackets are transcripts in engine/simulate/simtest/testdata.

// slotAction is the next thing to do with a slot.
type slotAction int

const (
	doNothing      slotAction = iota // until a task or a node changes
	advanceHeld                      // stop the predecessors of the held task, then let it start
	advanceCurrent                   // place the current task, and retire its predecessors
	create                           // create the next task
	createHeld                       // create the next task on hold
	createBeside                     // create the next task beside the incumbent, which counts against max_surge
	awaitSurge                       // report that max_surge holds the next task back
	awaitUpdate                      // report why the outdated task of a global service stays for now
	relocate                         // stop the incumbent once another node has room for the next task
)

// slotFacts is the input of nextForSlot.
type slotFacts struct {
	hasCurrent bool // the slot has a task that it keeps
	held       bool // it has such a task, which may be prepared, but not started yet
	others     int  // how many other live tasks it has
	mayRefill  bool // the only other one is stopping for a count that has risen again, and a new one may run beside it

	// The rest is known only for a slot without a current task.
	hasIncumbent bool // one of the others is placed and not stopping
	upToDate     bool // the incumbent has the slot's version: it only has to leave its node
	unreachable  bool // its node has been down for longer than the service waits
	awaitsNode   bool // it is unreachable, and the slot can run on no other node, or not while the task may still run
	updateWaits  bool // it is a global task whose node is absent, or has yet to get its turn to catch up
	stopFirst    bool // it has to stop before its successor starts
	maySurge     bool // max_surge allows one more task
}

// nextForSlot returns the action that brings a slot closer to running its version once.
func nextForSlot(facts slotFacts) slotAction {
	switch {
	case facts.held:
		return advanceHeld
	case facts.hasCurrent:
		return advanceCurrent
	case facts.others == 0:
		return create
	case facts.mayRefill:
		// A request wakes a service whose last task still drains. It would wait for that task's end [sleep_and_wake].
		return createBeside
	case !facts.hasIncumbent:
		// All that is left is stopping, as after the first half of a stop-first move. A stopping task still has its
		// volumes and ports, so a new one would be the second writer that stop-first rules out [drain_stop_first].
		return doNothing
	case facts.awaitsNode:
		// The node of a global task or of a local volume is down. A successor could only go to the same node, where
		// the task probably still runs and serves again once it is back [node_back_before_its_successors_serve].
		// With at_most_one, a successor on another node would be the second task [at_most_one].
		return doNothing
	case facts.updateWaits:
		// A successor couldn't start on an absent node. And nodes that return together would all replace their tasks at
		// once, as no rollout paces them any more [absent_nodes_catch_up].
		return awaitUpdate
	case facts.unreachable:
		// The node is down, so nobody can stop the task. Waiting for that, as the cases below would, leaves the slot
		// empty for as long as the node is away. So this ignores the order and max_surge [node_lost_stop_first].
		return create
	case facts.stopFirst && facts.upToDate:
		// A task that may not run twice is on a node that is drained or fails a constraint. Stopping it at once
		// would be an outage if no other node has room, so the scheduler looks first [drain_nowhere_to_go].
		return relocate
	case facts.stopFirst:
		// A stop-first update. The successor is prepared while the old task serves; otherwise the slot would be
		// down for as long as the image is pulled, or for good if there is no such image [rolling_stop_first].
		return createHeld
	case facts.others > 1:
		// A release supersedes another in the middle of a start-first update: the oldest task serves, and its
		// successor is stopping. Each further release would add a task, so that one ends first [superseded_unproven].
		return doNothing
	case !facts.maySurge:
		// A strategy or a drain replaces more slots at once than max_surge allows. Neither checks that itself, so
		// the service could double in size [drain_keeps_max_surge].
		return awaitSurge
	}
	return createBeside
}

// predecessorAction is the next thing to do with a task that the slot's current task replaces.
type predecessorAction int

const (
	keep        predecessorAction = iota // leave it as it is
	giveUp                               // mark it as lost
	stopNow                              // stop it
	stopIfSpare                          // stop it as soon as min_available allows
	startOver                            // leave it as it is, and stop the current task
)

// predecessorFacts is the input of nextForPredecessor.
type predecessorFacts struct {
	replaced          bool // the current task serves, and every node sends it new connections
	lost              bool // the predecessor's node has been down for longer than the service waits
	keptForRollback   bool // the predecessor serves, and a rollout is still monitoring the current task
	stopFirst         bool // the two may not run together
	successorUnplaced bool // the predecessor is the incumbent, and the current task has no node yet
}

// nextForPredecessor returns the action for a task that the slot's current task replaces.
func nextForPredecessor(facts predecessorFacts) predecessorAction {
	switch {
	case facts.replaced && facts.lost:
		// No agent will confirm a stop, so the task would count as live until its node is back [node_lost_and_back].
		return giveUp
	case facts.replaced && facts.keptForRollback:
		// The new version may yet fail within `monitor`. With the old task stopped, the rollback would have to start
		// another one while the slot serves nobody [pain_moby_34111_rollback_keeps_healthy_tasks].
		return keep
	case facts.replaced:
		return stopNow
	case facts.lost:
		// The node may be back before the successor serves. The task then serves again at once, which it can't if
		// stop-first has told it to stop meanwhile [node_lost_stop_first].
		return keep
	case facts.stopFirst && facts.successorUnplaced:
		// The successor was created under start-first, or while the node was down, so it isn't held: it would start
		// as soon as it has a node, whether or not this one has stopped [stop_first_after_a_waiting_successor].
		return startOver
	case facts.stopFirst:
		// The node is back, but the successor that was created meanwhile has a newer version and isn't held. The two
		// may not run together, so this one doesn't wait to be replaced.
		return stopIfSpare
	}
	// Start-first. A successor that is merely ready isn't enough: nodes that haven't heard of it yet would have
	// nowhere to send connections [handover_waits_for_every_node].
	return keep
}
