package language

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/internal/atomicfile"
	"orch/internal/sizelimit"
	"orch/playbooks/eval"
)

func fmtCommand() *cobra.Command {
	var check bool
	cmd := &cobra.Command{
		Use: "fmt PATH...", Short: "Format playbooks in place",
		Args: cli.AtLeastOne("a path"),
		RunE: func(cmd *cobra.Command, args []string) error {
			files, err := eval.Files(args, ".star")
			if err != nil {
				return playbookError(err)
			}
			unformatted := 0
			for _, path := range files {
				if IsCompose(path) {
					return cli.Exit(2, "orch: "+path+" is not a playbook: `orch fmt` only formats Starlark")
				}
				src, err := sizelimit.Text.ReadFile(path)
				if err != nil {
					return playbookError(err)
				}
				out, err := eval.Format(path, src)
				if err != nil {
					return playbookError(err)
				}
				if bytes.Equal(src, out) {
					continue
				}
				unformatted++
				fmt.Fprintln(cmd.OutOrStdout(), path)
				if !check {
					if err := replace(path, out); err != nil {
						return err
					}
				}
			}
			if check && unformatted > 0 {
				return &cli.ExitError{Code: 1}
			}
			return nil
		},
	}
	cmd.Flags().BoolVar(&check, "check", false, "only list files that aren't formatted; exit code 1 if there are any")
	return cmd
}

// replace replaces the content of a file atomically, as an interrupt may end this process at any time. It follows
// symbolic links.
func replace(path string, content []byte) error {
	file, err := filepath.EvalSymlinks(path)
	if err != nil {
		return err
	}
	info, err := os.Stat(file)
	if err != nil {
		return err
	}
	return atomicfile.WriteFile(file, content, info.Mode().Perm())
}
