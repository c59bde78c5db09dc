// Package place decides where tasks run because of their data, and creates the rows of volumes when tasks are placed.
//
// A Ledger serves one pass of the control loop. Before the scheduler is asked, it returns the Home of each task. Most
// slots simply stay on their node (home.go). For the others, it searches:
//
//  1. It sorts the copies of each volume by who uses them (survey.go).
//  2. It finds the copies that the slot could get (candidates.go, due.go).
//  3. It chooses a node that has one of each volume (choose.go), or else the node of the slot's group (follow.go).
//  4. It checks that the task can start there (wait.go).
//
// After scheduling, Record lists the slot in the rows on the task's node (record.go). Groups says which slots of a
// stack have to share a node.
//
// Besides the terms of ../DESIGN.md, the package uses these:
//
//   - A row lists the slots whose data it has (Volume.Slots). Such a row is the slot's own.
//   - A live row is one outside the trash.
//   - A firm row ties a task to its node, as it has data or is about to get some. A loose one is only a preference.
//   - A slot passes over a copy if it starts empty while that copy may have data. That is only allowed if the copy is
//     spoken for. Otherwise, the copy is due to the slot.
//   - The key of a slot is the part after the dot: a number, or the name of a node for a global service.
//   - A slot is the heir of one with the same key whose service no longer mounts the volume. After the service "db" is
//     renamed to "pg", pg.2 inherits the copy of db.2.
//   - A twin, such as web.2+, is the slot of a surge that uses the data of web.2 (state.TwinOf).
//
// The package is pure. A Ledger and Groups belong to one goroutine.
package place
