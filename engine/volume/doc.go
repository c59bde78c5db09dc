// Package volume decides what becomes of the rows of volumes. It is pure, and DESIGN.md has the terms and the rules.
//
//   - Observe applies what a node reports (observe.go, report.go, discover.go, recognize.go).
//   - Next is the leader's loop, which mainly empties the trash (next.go, expire.go).
//   - Each command of an operator is a function from a request to a change (remove.go, adopt.go, undelete.go).
//   - Diagnose describes the condition of a copy.
//
// A live row is one outside the trash. A stray is a copy that a node has reported, and that no slot has. To choose a
// copy is to make it the data that tasks use, and its rivals are the live copies whose place it takes.
package volume
