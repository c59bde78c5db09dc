// Package dispatch serves the sessions of agents on the leader. It sends each node its assignments,
// first all, then the changes; commits task statuses in batches; and detects by heartbeats, which
// never enter the log, which nodes are up. It also relays log lines, queries and commands between
// agents and the rest of the engine.
//
// Terms:
//   - round: one pass of the dispatcher, which turns changes of the state into entries in the sessions' outboxes.
//   - orders: the rows of volumes and of backup runs that a node has to act on.
//   - table: the endpoint table, from which nodes route traffic. Its epoch is the index of a log entry.
//   - topic: a part of the table that nodes subscribe to, such as the services on one network.
//   - stamp: a digest of a topic. A node that reconnects with the current stamp keeps its rows of that topic.
//   - frame: a compressed piece of a message, which many nodes can share.
//   - scratch task: an isolated task that loads a dump (the loader) or verifies a backup (the job).
package dispatch
