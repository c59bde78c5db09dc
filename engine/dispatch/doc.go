// Package dispatch serves the sessions of agents on the leader. It sends each node its assignments,
// first all, then the changes; commits task statuses in batches; and detects by heartbeats, which
// never enter the log, which nodes are up. It also relays log lines, queries and commands between
// agents and the rest of the engine.
//
// Terms:
//   - round: one pass of the dispatcher, which turns changes of the state into entries in the sessions' outboxes.
//   - orders: the rows of volumes and of backup runs that a node has to act on.
//   - table: the endpoint table, from which nodes route traffic. Its epoch is the index of a log entry.
//   - feed: the leader's copy of the table, from which it makes the updates for each node, its subscriber.
//   - cell: one encoded row of the table. A listing has the cells of a service and its tasks.
//   - topic: the name of a set of listings that nodes get together. A part is the content of a topic.
//   - stamp: a digest of a part. A node that reconnects with the current stamp keeps its rows of that part.
//   - edge: the variant of the rows that a node gets, which depends on whether it serves routes (see edgeOf).
//   - frame: a compressed piece of a message, which many nodes can share.
//   - scratch task: an isolated task that loads a dump (the loader) or verifies a backup (the job).
package dispatch
