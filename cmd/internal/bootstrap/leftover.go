package bootstrap

import (
	"cmp"
	"fmt"

	"orch/internal/shellwords"
)

// Leftover is a cluster that `orch run` or `orch engine` started in a user's default data folder, and that nobody has
// stopped.
type Leftover struct {
	User, Dir string
	Running   bool // else its daemon has died, and may have left tasks
}

// checkLeftovers warns about the leftovers of all hosts: their tasks keep ports and memory, and the cluster that the
// hosts join doesn't see them.
func checkLeftovers(all []*HostState) []Finding {
	var findings []Finding
	for _, s := range all {
		if s.Err != nil {
			continue
		}
		for _, l := range s.Facts.Leftovers {
			user := cmp.Or(l.User, "an unknown user")
			text := fmt.Sprintf("a separate local cluster of %s runs on it, from `orch run`", user)
			if !l.Running {
				text = fmt.Sprintf("a separate local cluster of %s has ended on it, but its tasks may still run", user)
			}
			// ORCH_HOME is needed, because root's default becomes the data folder of the new node.
			stop := "ORCH_HOME=" + shellwords.Quote(l.Dir) + " orch down --context local"
			findings = append(findings, Finding{
				Host: s.Host, Text: text + "; this cluster won't manage its tasks or volumes",
				Fix: fmt.Sprintf("stop it there, as %s: %s", user, stop),
			})
		}
	}
	return findings
}
