package draft

import (
	"fmt"
	"path"

	"orch/engine/api"
	"orch/engine/state"
)

// otherFileProblem returns an error text if the stack was deployed from a file of another name, as the
// playbook was probably not meant for this stack, or "".
func otherFileProblem(v state.View, next *api.Release, b *api.Bundle) string {
	st := v.Stack(next.Stack)
	if st == nil || st.Removed {
		return ""
	}
	before, now := path.Base(v.Bundle(currentRelease(v, st).GetBundleHash()).GetRoot()), path.Base(b.GetRoot())
	if before == "." || now == "." || before == now { // "." of bundles without a name
		return ""
	}
	return fmt.Sprintf("stack %q was deployed from %s, and %s declares it too: give one of them another name, "+
		"or replace the stack with `orch deploy --replace`", next.Stack, before, now)
}

// IsFromOtherFile reports whether the draft's playbook has another file name than the stack's. Then it is worth a
// release even if it changes nothing, since that records the name.
func (d *Draft) IsFromOtherFile(v state.View) bool {
	return otherFileProblem(v, d.Release, d.bundle) != ""
}
