// Package place decides where tasks run because of their data, and creates the rows of volumes when tasks are placed.
//
// A Ledger serves one pass of the control loop. Before the scheduler is asked, it returns the Home of each task. Most
// slots simply stay on their node (home.go). For the others, it searches (search.go):
//
//  1. It sorts the copies of each volume by who uses them (survey.go).
//  2. It finds the copies that the slot could get (candidates.go, claims.go).
//  3. It chooses a node that has one of each volume (choose.go), or else the node of the slot's group (follow.go).
//
// In both cases, it checks that the task can start there (wait.go). After scheduling, Record lists the slot in the rows
// on the task's node (record.go). Groups says which slots of a stack have to share a node.
//
// Besides the terms of ../DESIGN.md, the package uses these:
//
//   - A row lists the slots whose data it has (Volume.Slots). Such a row is the slot's own.
//   - A live row is one outside the trash.
//   - The key of a slot is the part after the dot: a number, or the name of a node for a global service.
//   - A slot is the heir of one with the same key whose service no longer mounts the volume. After the service "db" is
//     renamed to "pg", pg.2 inherits the copy of db.2.
//
// The package is pure. A Ledger and Groups belong to one goroutine.
package place
