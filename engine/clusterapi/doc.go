// Package clusterapi implements the operators' API of a cluster: plans, releases, lists, logs and
// events. Handlers validate, evaluate and propose; decisions are made when the log entry is applied.
// Package access has checked the caller's role before a handler runs. Handlers may run concurrently.
//
// Terms:
//   - confined: an operator who is limited to certain stacks. Only such callers have grants and limits.
//   - holder: the operator, trust rule or login role that the grants and limits (its allowance) are stored for.
//   - reach: something outside its stack that a service can access, such as a host's folder. Each one needs a grant.
//   - claim: what a stack takes from all others: a port, a route, or a share of its holder's limits.
//   - to enter a task: to run a command in it, attach to it, or connect to one of its ports, through a tunnel.
//   - console: a temporary task of a service, in which an operator has a shell.
//   - subject: what a backup is of: a volume, or the cluster's state.
//   - silent: a node that didn't answer a query.
//
// Functions named mayX and checkX return an error if a request has to be refused.
package clusterapi
