// Package rollout executes strategies: it asks a Strategy for the next op, commits it together with
// the change of desired state that it makes, and evaluates the open op's condition from state until
// it ends.
//
// The journal in the log is the whole state of a rollout. Nothing is kept between two calls of
// Step, so a new leader continues exactly where the old one stopped. Rollback is implemented here
// and never needs the strategy. The package is pure.
//
// # Terms
//
//   - The open op is the last op of the journal, as long as it hasn't ended.
//   - The target is the version that slots are brought to: ToVersion, or FromVersion in the rollback phase.
//     direction.go lists the cases.
//   - A trial is the part of a rollout in which the replaced tasks keep running; see state.IsOnTrial.
package rollout
