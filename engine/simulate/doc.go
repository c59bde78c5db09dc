// Package simulate runs the whole engine without raft, network, agents or time: the real state,
// reconcile, rollout, release and schedule on a clock that only its caller advances, with fake
// agents that take tasks through their states at once unless they are held or broken.
//
// Nodes have disks, whose volumes and folders hold the writes that tasks have acknowledged. The agents guard, report,
// purge and copy them as real ones do, in simulated time.
//
// A Play can put services under a load, which the real policies of autoscale react to. A Replay does that for one
// service and a recorded load, without a cluster. Both use the same model of a queue.
//
// A World is the cluster of one leader. `orch plan` looks ahead in a copy of the real cluster,
// `orch test` plays releases in a cluster that a test describes, and the engine's own tests use it.
// A World belongs to one goroutine.
//
// # Terms
//
//   - To settle is to let the leader and the agents take turns until neither has anything to do at this instant.
//   - A task's Fate says when it gets ready, turns unhealthy or crashes.
//   - A Copy is one volume or folder on one disk, and a row is the engine's record of it (api.Volume). A node's orders
//     are the rows that the leader has sent to it.
//   - The origin of a World is the cluster that it was copied from, if any.
package simulate
