package render

import (
	"fmt"
	"strings"

	"orch/cmd/internal/cli"
	"orch/engine/api"
)

// Quorum returns how many engines a cluster has and how many of them may fail.
func Quorum(engines []*api.EngineStatus) string {
	all := 0
	var unreachable, unwritable []string
	for _, e := range engines {
		if e.Name == "" { // it is leaving
			continue
		}
		all++
		if e.State == api.EngineUnreachable {
			unreachable = append(unreachable, e.Name)
		} else if e.CannotWrite {
			unwritable = append(unwritable, e.Name)
		}
	}
	spare := (all - 1) / 2
	text := fmt.Sprintf("%s: %d of %d may fail", cli.Counted(all, "engine"), spare, all)
	if len(unreachable) > 0 {
		text += fmt.Sprintf(", and %s can't be reached", strings.Join(unreachable, ", "))
	}
	if len(unwritable) > 0 {
		text += fmt.Sprintf(", and %s can't write to the log", strings.Join(unwritable, ", "))
	}
	switch failed := len(unreachable) + len(unwritable); {
	case failed > 0:
		if failed == spare {
			text += ", so no other may"
		}
	case all%2 == 0:
		text += fmt.Sprintf("; add one, so that %d may", spare+1)
	case all == 1:
		text += "; add two, so that 1 may"
	}
	return text
}
