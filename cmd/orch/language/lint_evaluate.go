package language

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"orch/playbooks/eval"
)

// evaluationErrors returns the errors that an editor would show for a playbook. Modules and tests aren't evaluated.
func evaluationErrors(ctx context.Context, path string) (errs []eval.Diagnostic, err error) {
	if !eval.IsPlaybook(path) {
		return nil, nil
	}
	abs, err := filepath.Abs(path)
	if err != nil {
		return nil, err
	}
	all, err := eval.Sandbox{}.Check(ctx, eval.Unsaved{Path: abs})
	if err != nil {
		return nil, fmt.Errorf("cannot evaluate %s: %w", path, err)
	}
	for _, d := range all {
		if d.Severity != "error" {
			continue
		}
		if strings.HasSuffix(abs, string(filepath.Separator)+d.File) { // an evaluation names files from its own root
			d.File = path
		}
		errs = append(errs, d)
	}
	return errs, nil
}

func noteEvaluationErrors(cmd *cobra.Command, path string, errs []eval.Diagnostic) {
	if len(errs) == 0 {
		return
	}
	fmt.Fprintf(cmd.ErrOrStderr(),
		"%s can't be evaluated with its default parameters (--strict makes that a mistake):\n", path)
	for _, d := range errs {
		fmt.Fprintln(cmd.ErrOrStderr(), d.String())
	}
}
