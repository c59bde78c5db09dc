package language

import (
	"cmp"
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/playbooks/compose"
	"orch/playbooks/eval"
)

// RefuseUnset returns an error if a stack that is about to be deployed has one of the mounts in p.Unset, and otherwise
// drops them. kept has the parameters of --keep as JSON, which set variables too, or is empty.
func (p *Projects) RefuseUnset(cmd *cobra.Command, stack *api.StackSpec, kept string) error {
	params, err := eval.ReadParams([]byte(cmp.Or(kept, "{}")))
	if err != nil {
		return fmt.Errorf("cannot read the stack's parameters: %w", err)
	}
	isDeployed := map[string]bool{}
	for _, s := range spec.Programs(stack).Services {
		isDeployed[s.Name] = true
	}
	all := &compose.Error{}
	for _, u := range p.Unset {
		isSetByKeep := params[cmp.Or(u.Through, u.Variable)] != nil
		if isDeployed[u.Program] && !isSetByKeep {
			all.Problems = append(all.Problems, u.Problem())
		}
	}
	p.Unset = nil
	if len(all.Problems) == 0 {
		return nil
	}
	all.Sort()
	return reportPlaybookError(cmd, composeError(filepath.Dir(p.Files[0].Path), all))
}
