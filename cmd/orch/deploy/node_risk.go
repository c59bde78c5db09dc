package deploy

import (
	"fmt"
	"io"

	"orch/cmd/internal/render"
	"orch/engine/api"
)

// noteNodeRisks says which nodes the sites of a stack depend on, given the risks from before and after a release. It
// does so after the first deployment, and when a site first needs several nodes. Either response may be nil.
func noteNodeRisks(w io.Writer, before, after *api.ListNodeRisksResponse) {
	if before == nil || after == nil {
		return
	}
	isNewlySplit := len(before.Advice) == 0 && len(after.Advice) > 0
	if before.HasSucceeded && !isNewlySplit {
		return
	}
	for _, r := range after.Risks {
		if len(r.Sites) > 0 {
			render.PrintNodeRisk(w, r)
		}
	}
	for _, sentence := range after.Advice {
		fmt.Fprintln(w, sentence)
	}
}
