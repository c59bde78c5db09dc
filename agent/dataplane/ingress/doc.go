// Package ingress serves a node's published ports and forwards their traffic to the tasks in rotation. A connection
// goes to the task with the fewest; a task that can't be reached is skipped.
//
// # Terms
//
//   - A frontend is a published port. A backend is the tasks behind a port or one of its rules, and a target is one of
//     those tasks. (The target of a request is its path with the query, as in RFC 9112.)
//   - A target is reserved while a request or a connection counts as in flight to it.
//   - During a rollout, the new version's targets are fresh. Traffic is steered if they get a set percentage of it.
//   - A request is held while it waits for a target. It is safe if it may be sent twice.
//   - A target is suspect if its node's heartbeats are missing.
//   - A copy is a mirrored request, which the new version gets in addition. Its response is discarded.
//   - An asset is a file that only one version may have. A search asks the other versions for one that a task lacks.
//   - A port has a role if it only leads to tasks in that role, such as a database's primary.
//   - The head of a message is its first line and its header fields.
//   - A refusal is any response that the node sends in place of a task, even a redirect. A failure is a task's fault.
//   - The translator turns an HTTP/2 request into HTTP/1, and sends it over a socket pair to a second http1 server.
//   - A check is the request by which forward_auth asks an authentication service about a client's request.
//   - A process is retired once its successor has taken over the listening sockets.
//
// Where a function has two contexts, the end of ctx stops listening, and the end of conns closes the open connections.
//
// # The way of a request
//
// An HTTP/1 request is read in http1_requests.go, routed in prepare.go, given a target in forward.go, sent in
// exchange.go, and answered in exchange_response.go. An HTTP/2 request starts in exchange_http2.go.
//
// The HTTP/1 path avoids allocations. That is why heads are slices of the read buffer, messages are built with append,
// and exchanges and buffers come from pools.
package ingress
