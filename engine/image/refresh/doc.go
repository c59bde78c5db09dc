// Package refresh decides when the cluster installs newer images by itself, for the services that have a policy
// (api.RefreshPolicy). It is pure: Next says what the leader has to do now, and Outlook what an operator can expect.
//
// Both go through the same questions for each tag of a stack, in this order:
//
//   - policy.go: do all of its services ask for refreshes, and when are their windows open?
//   - image.go: which newer image may the stack get, and from when?
//   - stack.go: is the stack in a state to be changed?
//   - data.go: which volumes need a fresh backup first?
package refresh

// By is the name under which automatic refreshes make releases and backups.
const By = "automatic refresh"
