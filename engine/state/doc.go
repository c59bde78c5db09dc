// Package state is the replicated state of a cluster: rows in an in-memory database, and Apply, the
// only function that changes them.
//
// Apply is deterministic and total: it uses no clock, no randomness and no order of maps, and an
// invalid entry returns the same error on every engine and changes nothing. A View is one
// consistent, immutable moment; the rows that it returns are shared: clone before you change. State
// is safe for concurrent use, with one caller of Apply and Restore at a time.
//
// Methods of View read rows. Methods of writer apply one log entry, and see their own writes. A command that fails
// halfway needs no cleanup, because Apply then drops the whole transaction.
//
// An entry must have the same result in every version of orch. So new behavior is guarded by the entry's command set,
// as in "w.set >= keepsRuns", and the former behavior stays. The order of the checks is part of the result, because it
// decides which refusal an entry gets.
//
// DESIGN.md defines the terms, such as stable, halted and epoch. Names in brackets, such as [rollback_overtakes], are
// transcripts in engine/simulate/simtest/testdata.
package state
