// Package control is the leader's control loop: for each service that something changed for, it
// asks reconcile, rollout and schedule what to do, and proposes that. Plan is pure; Loop.Run
// carries plans out for as long as this engine leads.
//
// One call of Plan is a pass. It has three phases:
//
//  1. Advance the releases and rollouts, and get a plan for each service from reconcile (pass.go).
//  2. Build a request for each task that needs a node (request.go), have the scheduler place them all together
//     (placement.go), and write its decisions into the plans (decide.go).
//  3. Pack the plans into log entries (entries.go).
//
// Dirty chooses the services of the next pass. Package reconcile defines what held and lingering tasks are.
package control
