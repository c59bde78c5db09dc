package draft

import (
	"fmt"

	"orch/engine/state"
)

// checkNoStart returns why a stack can't get a release that leaves it stopped, or nil.
func checkNoStart(v state.View, stack string) error {
	switch st := v.Stack(stack); {
	case v.Cluster().GetVersion() < state.CreatesStopped:
		return refusal(Blocked, fmt.Errorf("cannot deploy stack %q with --no-start until all engines run this "+
			"version of orch: `orch upgrade` upgrades them", stack))
	case st.GetRemoved():
		return refusal(Blocked, fmt.Errorf("stack %q is being removed; try again when it is gone", stack))
	case st != nil && !st.Stopped:
		return refusal(Blocked, fmt.Errorf("--no-start needs a new or stopped stack, but %q is running: run "+
			"`orch stack stop %[1]s` first", stack))
	}
	return nil
}
