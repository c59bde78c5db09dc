package language

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/internal/atomicfile"
	"orch/internal/prose"
	"orch/internal/shellwords"
	"orch/internal/sizelimit"
	"orch/playbooks/compose"
	"orch/playbooks/compose/project"
	"orch/playbooks/eval"
)

func importCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "import", Short: "Convert Compose files or Swarm stacks to playbooks", Args: cobra.ArbitraryArgs,
	}
	cmd.AddCommand(bounded(importCompose()), importSwarm())
	return cmd
}

// composeFlags are the flags of `orch import compose`.
type composeFlags struct {
	project.Options
	compose compose.Options
	output  string
	support bool
}

func importCompose() *cobra.Command {
	f := &composeFlags{}
	cmd := &cobra.Command{
		Use: "compose", Short: "Convert Compose files to a playbook",
		Long: `Convert Compose files to a playbook and print it, or write it with -o. Variables
become params, and passwords become secrets. Without -f, orch reads the same
files as ` + "`docker compose`" + ` would.

Settings that have no equivalent are listed on stderr with their line numbers. A
TODO(you) comment marks each decision that is left to you. --support lists all
keys of the Compose Specification and how they are converted.

` + "`orch run docker-compose.yml`" + ` deploys a Compose file without writing a playbook.`,
		Example: "  orch import compose -o shop.star\n" +
			"  orch import compose -f docker-compose.yml -f prod.yml --profile mail",
		Args: cli.Exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if f.support {
				return printSupport(cmd)
			}
			return f.run(cmd)
		},
	}
	cmd.Flags().StringArrayVarP(&f.Files, "file", "f", nil, "Compose `file`; may be repeated, later ones win")
	cmd.Flags().StringArrayVar(&f.EnvFiles, "env-file", nil,
		"`file` with variables; default: .env beside the Compose file")
	cmd.Flags().StringArrayVar(&f.compose.Profiles, "profile", nil,
		"profile whose services run by default; may be\nrepeated, * means all")
	projectNameFlag(cmd, &f.Name)
	cmd.Flags().StringVar(&f.compose.Name, "name", "", "name of the `stack`; default: the Compose project's name")
	cmd.Flags().StringVarP(&f.output, "output", "o", "",
		"write the playbook to this `path`, with its files beside it:\na .star file, or a folder")
	cmd.Flags().BoolVar(&f.support, "support", false, "list how each key of the Compose Specification is converted")
	return cmd
}

func (f *composeFlags) run(cmd *cobra.Command) error {
	var err error
	if len(f.EnvFiles) == 0 {
		f.EnvFiles = envFilesOfShell()
	}
	if len(f.Files) == 0 { // the shell only selects the files: its variables must not end up in the playbook
		if f.Files, err = project.Named(".", f.EnvFiles, shell()); err != nil {
			return playbookError(err)
		}
	}
	if len(f.Files) == 0 {
		f.Files = project.Usual(".")
	}
	p, err := project.Read(cmd.Context(), f.Options)
	dir := ""
	if len(f.Files) > 0 {
		dir = filepath.Dir(f.Files[0])
	}
	if err != nil {
		return playbookError(composeError(dir, err))
	}
	if f.output != "" {
		file, err := filepath.Abs(playbookPath(f.output, p.Name))
		if err != nil {
			return err
		}
		f.compose.Dir = filepath.Dir(file)
	}
	playbook, err := compose.Import(p, f.compose)
	if err != nil {
		return playbookError(composeError(dir, err))
	}
	if len(f.Files) > 1 {
		fmt.Fprintf(cmd.ErrOrStderr(), "Merging %s.\n", prose.List(f.Files))
	}
	for _, n := range playbook.Notes {
		fmt.Fprintln(cmd.ErrOrStderr(), n)
	}
	if err := checkImported(cmd, playbook); err != nil {
		return err
	}
	if f.output == "" {
		_, err := cmd.OutOrStdout().Write(playbook.Text)
		return err
	}
	_, err = writePlaybook(cmd, playbook, f.output)
	return err
}

// checkImported evaluates the playbook, so that a mistake shows here and not when it is deployed.
func checkImported(cmd *cobra.Command, p *compose.Playbook) error {
	dir, err := os.Getwd()
	if err != nil {
		return err
	}
	path := filepath.Join(dir, p.Name+".star")
	o := eval.Options{Path: path, Program: Program(), Params: p.Examples(), Unsaved: map[string][]byte{path: p.Text}}
	for file, content := range p.Files {
		o.Unsaved[filepath.Join(dir, filepath.FromSlash(file))] = content
	}
	r, err := eval.Eval(cmd.Context(), o)
	if err != nil {
		return fmt.Errorf("the project can't be deployed as it is:\n%w", err)
	}
	for _, w := range r.Warnings {
		fmt.Fprintln(cmd.ErrOrStderr(), w)
	}
	return nil
}

// playbookPath returns the file for a stack's playbook: output itself, or a file in that folder.
func playbookPath(output, stack string) string {
	if filepath.Ext(output) == ".star" {
		return output
	}
	return filepath.Join(output, stack+".star")
}

// writePlaybook writes a playbook and its files, and returns its path. It replaces no file that differs.
func writePlaybook(cmd *cobra.Command, p *compose.Playbook, path string) (string, error) {
	path = playbookPath(path, p.Name)
	all := map[string][]byte{path: p.Text}
	for file, content := range p.Files {
		all[filepath.Join(filepath.Dir(path), filepath.FromSlash(file))] = content
	}
	for file, content := range all {
		old, err := sizelimit.Text.ReadFile(file)
		if err == nil && !bytes.Equal(old, content) {
			return "", fmt.Errorf("%s already exists: remove it, or choose another path", file)
		} else if err != nil && !errors.Is(err, os.ErrNotExist) {
			return "", fmt.Errorf("cannot write the playbook: %w", err)
		}
	}
	for file, content := range all {
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			return "", fmt.Errorf("cannot write the playbook: %w", err)
		}
		if err := atomicfile.WriteOutputFile(file, content, 0o644); err != nil {
			return "", fmt.Errorf("cannot write the playbook: %w", err)
		}
	}
	fmt.Fprintf(cmd.OutOrStdout(), "Wrote %s", path)
	switch n := len(p.Files); {
	case n == 1:
		fmt.Fprint(cmd.OutOrStdout(), " and the file that it reads")
	case n > 1:
		fmt.Fprintf(cmd.OutOrStdout(), " and %d files that it reads", n)
	}
	fmt.Fprintf(cmd.OutOrStdout(), ": `orch run %s` deploys it.\n", shellwords.Quote(path))
	return path, nil
}

func printSupport(cmd *cobra.Command) error {
	t := &cli.Table{Header: []string{"KEY", "OUTCOME", "IN ORCH"}}
	for _, r := range compose.Support() {
		t.Add(strings.TrimPrefix(r.Key, "services.*."), string(r.Outcome), r.Text)
	}
	return t.Print(cmd, "table")
}
