package language

import (
	"cmp"
	"fmt"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/playbooks/eval"
	"orch/playbooks/packages/project"
)

func modVerifyCommand(in *modFlags) *cobra.Command {
	return &cobra.Command{
		Use: "verify", Short: "Check vendor/ against orch.sum", Args: cli.Exactly(),
		Long: `Check that the packages in vendor/ have exactly the files that orch.sum pins,
and that they are the packages that orch.mod.star requires. Neither the network
nor the cache is used. Exits with 1 if anything differs.`,
		RunE: in.withProject(func(cmd *cobra.Command, p *project.Project, _ []string) error {
			n, err := p.Verify()
			return cli.Report(cmd, err, "%s verified", cli.Counted(n, "package"))
		}),
	}
}

func modWhyCommand(in *modFlags) *cobra.Command {
	return &cobra.Command{
		Use: "why NAME", Short: "Show which packages need a package", Args: cli.Exactly("a package"),
		RunE: in.withProject(func(cmd *cobra.Command, p *project.Project, args []string) error {
			lines, err := p.Why(args[0])
			for _, line := range lines {
				fmt.Fprintln(cmd.OutOrStdout(), line)
			}
			return err
		}),
	}
}

func modListCommand(in *modFlags) *cobra.Command {
	var newest bool
	var output string
	cmd := &cobra.Command{
		Use: "ls", Short: "List packages, including indirect dependencies", Args: cli.Exactly(),
		RunE: in.withProject(func(cmd *cobra.Command, p *project.Project, _ []string) error {
			all, err := p.List(cmd.Context(), newest)
			if err != nil {
				return err
			}
			if output == "json" {
				return cli.PrintJSON(cmd, all)
			}
			t := &cli.Table{Header: []string{"NAME", "VERSION", "SOURCE"}}
			if newest {
				t.Header = []string{"NAME", "VERSION", "NEWEST", "SOURCE"}
			}
			failed := 0
			for _, l := range all {
				source := cmp.Or(l.Source, "(kept by hand)")
				if !newest {
					t.Add(l.Name, l.Version, source)
					continue
				}
				if l.Problem != "" {
					fmt.Fprintln(cmd.ErrOrStderr(), l.Problem)
					failed++
				}
				t.Add(l.Name, l.Version, l.Newest, source)
			}
			if err := t.Print(cmd, output); err != nil || failed == 0 {
				return err
			}
			return cli.Exit(1, fmt.Sprintf("orch: %s didn't list its versions", cli.Counted(failed, "source")))
		}),
	}
	cmd.Flags().BoolVarP(&newest, "updates", "u", false, "show available updates")
	cli.OutputFlag(cmd, &output)
	return cmd
}

func modPublishCommand(in *modFlags) *cobra.Command {
	return &cobra.Command{
		Use: "publish TARGET", Short: "Publish this package to a registry or as an archive",
		Long: `Publish this folder as a package, under the name and version in orch.mod.star:

  module("acme", version = "1.4.0", orch = "0.1")

TARGET is a registry repository or a file name; {version} stands for the
version. Hidden files and vendor/ are left out. A published version never
changes, so one with broken playbooks is refused. To publish in a git
repository, add a tag like v1.4.0.`,
		Example: `  orch mod publish oci://oci.example.com/acme/base
  orch mod publish '../base-{version}.tar.gz'`,
		Args: cli.Exactly("a target"),
		RunE: in.withProject(func(cmd *cobra.Command, p *project.Project, args []string) error {
			files, err := eval.Files([]string{p.Dir}, ".star")
			if err != nil {
				return err
			}
			for _, file := range files {
				if _, err := eval.Lint(file); err != nil { // warnings are the author's decision
					return playbookError(err)
				}
			}
			at, err := p.Publish(cmd.Context(), args[0])
			m := p.File().Module
			return cli.Report(cmd, err, "published %s %s as %s", m.Name, m.Version, at)
		}),
	}
}
