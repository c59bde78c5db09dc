// Package compose turns a Compose project into a playbook. It is pure: package project reads the project from disk.
//
// Three phases follow one another (import.go). The variables of the project become params, secrets or values
// (params.go). Then each key goes through the table of support.go, and becomes a part of a small model of the playbook
// (model.go), or a Note. One printer writes the model (print.go).
//
// The legacy_*.go files keep what earlier releases have deployed. All other files are today's translation, and can be
// read without them; steps.go is the only seam.
//
// # Terms
//
//   - A use is one occurrence of a variable, such as ${TAG:-1}. A text is a string in which each use is a single rune,
//     so that the string can be split and joined without losing its variables.
//   - To substitute a use is to write its current value into the playbook, where no param can change it.
//   - A key path, usually called at or path, leads to a value of the project. A Place is its line in a file.
//   - A note is a remark for the user, a todo is a note that needs their action, and a problem fails the import.
//   - The Target is what is known about the cluster. With it, an edited project keeps the data that it has there.
//   - A sidecar is a service with `network_mode: service:NAME`. It runs in the tasks of NAME, its main service.
//   - A store is data that the project gives no name: a path such as ./data, or an anonymous volume.
//   - The place of a mount is its service and its target path. It matches a mount with the one that is deployed.
//   - A node is an expression of the playbook, and an ident is the name of one of its variables.
//   - The bundle is the playbook with the files that it reads.
//
// # Modes
//
// `orch import` writes a playbook that a person goes on to edit. Options.Deploy means that the playbook is evaluated as
// it is, Options.Module that another playbook gets it from compose(), and Project.Run that the command was given the
// Compose file itself, so that the variables of the shell are known. Project.Swarm marks a project that was made from a
// Swarm's services or from flags.
package compose
