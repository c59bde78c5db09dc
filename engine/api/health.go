package api

import "strings"

// maxCommand is how many bytes of a check's command people get to see.
const maxCommand = 120

// CheckCommand returns the command of a health check as people write it, on one line: for that of a shell, the script
// alone. The end of a long one is cut off.
func CheckCommand(h *HealthCheck) string {
	command := h.GetCommand()
	if n := len(command); n > 2 && command[n-2] == "-c" {
		command = command[n-1:]
	}
	text := strings.Join(strings.Fields(strings.Join(command, " ")), " ")
	if len(text) > maxCommand {
		text = strings.ToValidUTF8(text[:maxCommand], "") + "…"
	}
	return text
}

// Checks returns the checks of a task's readiness, liveness and roles. The first two may be nil.
func Checks(t *TaskSpec) []*HealthCheck {
	all := []*HealthCheck{t.GetHealth(), t.GetLiveness()}
	for _, r := range t.GetRoles() {
		all = append(all, r.Check)
	}
	return all
}
