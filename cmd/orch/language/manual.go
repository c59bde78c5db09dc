package language

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"orch/builtins"
	"orch/cmd/internal/cli"
	"orch/playbooks/eval"
	"orch/playbooks/playtest"
)

func docCommand() *cobra.Command {
	var stubs bool
	var html string
	cmd := &cobra.Command{
		Use: "doc [NAME]", Short: "Explain builtins, and the strategies of files and packages",
		Long: `Explain a builtin, or a strategy or another function with its docstring. Without
a name, list the builtins, the library's functions, and those of the playbooks
in this folder, of the files that they load and of their packages.

NAME may also be a file (FILE.star), a package (@PACKAGE) or a package's file
(@PACKAGE//FILE.star). Add :FUNCTION for one of its functions. Files are read,
but not evaluated.`,
		Example: `  orch doc
  orch doc service
  orch doc health.http
  orch doc t.simulate
  orch doc strategies.star
  orch doc @acme//rollout.star:careful
  orch doc --stubs > orch.pyi
  orch doc --html public/`,
		Args: cli.UpTo(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if html != "" {
				path, err := writeManualPage(html)
				return cli.Report(cmd, err, "Wrote %s", path)
			}
			if stubs {
				fmt.Fprint(cmd.OutOrStdout(), eval.Stubs())
				return nil
			}
			text, err := projectManual(cmd, strings.Join(args, ""))
			if err != nil {
				return playbookError(err)
			}
			fmt.Fprint(cmd.OutOrStdout(), text)
			return nil
		},
	}
	cmd.Flags().BoolVar(&stubs, "stubs", false, "print a Python stub file for editors")
	cmd.Flags().StringVar(&html, "html", "", "write the manual of all builtins as a web page into this `folder`")
	cmd.MarkFlagsMutuallyExclusive("stubs", "html")
	return cmd
}

// projectManual is like Manual, but also knows the functions of the user's files and packages.
func projectManual(cmd *cobra.Command, name string) (string, error) {
	project := eval.ProjectManual{Dir: ".", Program: Program()}
	text, err := Manual(name)
	var own string
	var readErr error
	switch {
	case err != nil && eval.IsModuleName(name):
		return project.Doc(name)
	case err != nil:
		own, readErr = project.Find(name)
		if own != "" {
			text, err = own, nil
		}
	case name == "":
		own, readErr = project.List()
		if own != "" {
			text += "\nIn this folder and its packages:\n" + own
		}
	}
	if readErr != nil {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: the functions of some files are left out:\n%v\n", readErr)
	}
	return text, err
}

// Manual returns the text of `orch doc NAME` about a builtin, or about t, the argument of playbooks' tests.
func Manual(name string) (string, error) {
	if text, ok := playtest.Doc(name); ok {
		return text, nil
	}
	text, err := eval.Doc(name)
	switch hint := builtins.Suggest(name, playtest.Names()); {
	case err != nil && hint != "" && strings.HasPrefix(name, "t."):
		return "", fmt.Errorf("t has no %q; %s", strings.TrimPrefix(name, "t."), hint)
	case err == nil && name == "":
		text += "Tests of playbooks use t: `orch doc t`.\n"
	}
	return text, err
}
