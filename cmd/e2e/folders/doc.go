// Package folders has only tests: the property that a Compose project's writable folder keeps its data.
//
// A project and its tasks both write, add and delete files, and both use a real SQLite database. The engine's API turns
// two different checkouts into releases and rolls them back, and the agent's code delivers those to a real folder.
// After each delivery:
//
//   - No byte that a task has written is lost, and the database is whole.
//   - No file was added beside a task's files, unless a delivery had deleted it.
//   - No file was deleted that is only missing from a checkout.
//   - What was replaced or deleted is in the trash.
//   - Edits of settings have arrived, and whatever hasn't is named.
//   - A rollback has brought back what its release served.
package folders
