// Package reconcile plans the changes that bring what runs to what is declared: slots, the tasks in
// them, restarts with backoff, dependencies, jobs, and the removal of services that are no longer
// declared.
//
// It is pure and level-triggered: Service plans for one service from one view, may be called at any
// time and any number of times, and returns an empty plan at the fixpoint. The reason for what
// can't be done yet is in the Wait of a task.
//
// A method named whyX returns a reason, or nil if there is none; one named explainX sets the Wait of a task. Methods
// that test something change no row, but if their answer can expire, they note when to plan again (Plan.Wake,
// Plan.AwaitsNodes). Names in brackets are transcripts in engine/simulate/simtest/testdata.
//
// # Terms
//
//   - The current task of a slot is the one that it keeps. The incumbent is an older one that runs until the current
//     one takes over.
//   - A task is held if its node may prepare it, but not start it yet.
//   - A task is unreachable once its node has been down, or unable to observe it, for longer than reschedule_after.
//   - A rival is a task that has to end before another one may start, as with at_most_one.
//   - A slot is tied to a node if it can run nowhere else, because of its data or because its service is global.
//   - A task lingers if it was scaled away, moved or updated, and is finishing its requests after its drain period.
package reconcile
