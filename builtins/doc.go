// Package builtins has the functions and values that playbooks are written
// with. Calls return immutable values, and the one stack() of a run turns the
// values that it reaches into an api.StackSpec with all defaults filled in.
//
// Each function is one table (Func): its parameters, with their kind, default
// and meaning, serve for unpacking arguments, for `orch doc` and for editor
// stubs. A call reports all its errors to the Run and still returns a value, so
// that one evaluation finds all errors, not just the first.
//
// A call that has reported an error is "bad". Many checks are skipped for a bad
// call, because they would only complain about the consequences of that error.
//
// A Kind converts and checks one argument. Its errors are appended to the
// parameter's name, so they start with a space, a colon or an index.
//
// A placeholder is a text "${orch:...}" that is filled in for each task, such as
// task.slot, the address of a service or the value of a secret.
//
// Replay is r, the first argument of a strategy. It replays a rollout's journal:
// the first op that the journal lacks ends the call.
//
// Predeclared and the tables are shared by all runs and safe for concurrent
// use; a Run belongs to one evaluation on one goroutine.
package builtins
