// Package inprocess lets tests run commands and evaluate playbooks without starting a program, which would cost much
// more than the command itself.
package inprocess

import (
	"context"
	"io"
	"time"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/term"
	"orch/engine/api"
	"orch/playbooks/eval"
)

// Evaluator is like eval.Sandbox, but its time limit is one that a busy machine doesn't reach.
type Evaluator struct{}

// Evaluate returns the stack of a bundle, and its warnings.
func (Evaluator) Evaluate(ctx context.Context, b *api.Bundle, params string) (*api.StackSpec, []string, error) {
	r, err := eval.Eval(ctx, eval.Options{Bundle: b, ParamsJSON: params, MaxTime: time.Hour})
	if err != nil {
		return nil, nil, err
	}
	var warnings []string
	for _, w := range r.Warnings {
		warnings = append(warnings, w.String())
	}
	return r.Spec, warnings, nil
}

// Root is like the root of cmd/orch, but it has no help, and its commands don't announce their cluster.
func Root(stdout, stderr io.Writer, commands []*cobra.Command) *cobra.Command {
	root := &cobra.Command{Use: "orch", SilenceUsage: true, SilenceErrors: true}
	root.SetFlagErrorFunc(cli.FlagError)
	root.SetOut(term.To(stdout))
	root.SetErr(term.To(stderr))
	root.AddCommand(commands...)
	return root
}
