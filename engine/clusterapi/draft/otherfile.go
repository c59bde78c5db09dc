package draft

import (
	"fmt"
	"path"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// otherFileProblem returns an error text if the stack was deployed from a file of another name, as the
// playbook was probably not meant for this stack, or "".
func otherFileProblem(v state.View, next *api.Release, b *api.Bundle) string {
	st := v.Stack(next.Stack)
	if st == nil || st.Removed {
		return ""
	}
	current := currentRelease(v, st)
	before, now := path.Base(v.Bundle(current.GetBundleHash()).GetRoot()), path.Base(b.GetRoot())
	if before == "." || now == "." || before == now { // "." of bundles without a name
		return ""
	}
	return fmt.Sprintf("stack %q was deployed from %s, and %s declares it too: give one of them another name, "+
		"or replace the stack with `orch deploy --replace`", next.Stack, fileOf(current, before), fileOf(next, now))
}

// fileOf names the file that a release was deployed from. The playbook that stands for a Compose file has its name, but
// with the extension .star.
func fileOf(r *api.Release, playbook string) string {
	if r.GetSpec().GetLabels()[spec.ComposeLabel] == "" {
		return playbook
	}
	return fmt.Sprintf("the Compose file %q", strings.TrimSuffix(playbook, ".star"))
}

// IsFromOtherFile reports whether the draft's playbook has another file name than the stack's. Then it is worth a
// release even if it changes nothing, since that records the name.
func (d *Draft) IsFromOtherFile(v state.View) bool {
	return otherFileProblem(v, d.Release, d.bundle) != ""
}
