package deploy

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/internal/lazyregexp"
	"orch/internal/shellwords"
)

// notInNames are the characters that a stack's name can't have.
var notInNames = lazyregexp.New(`[^a-z0-9]+`)

func newCommand() *cobra.Command {
	var example string
	var list bool
	cmd := &cobra.Command{
		Use: "new FILE", Short: "Write a playbook to start from, or an example",
		Long: `Write a playbook with one small service that runs on any host, and comments on
what to change. The stack is named after the file. If its folder has a
Dockerfile, the service builds and runs that instead.

With --example, the argument is a folder, which is created if needed; the
default is the current one. orch writes the example's playbook into it, with its
test and all other files that it needs. --list lists the examples.

An existing file is never overwritten.`,
		Example: "  orch new web.star\n  orch run web.star\n  orch new --list\n  orch new --example tick monitoring",
		Args: func(cmd *cobra.Command, args []string) error {
			switch {
			case list && cmd.Flags().Changed("example"):
				return cli.Exit(2, "orch: use either --list or --example")
			case list:
				return cli.Exactly()(cmd, args)
			case cmd.Flags().Changed("example"):
				return cli.UpTo(1)(cmd, args)
			}
			return cli.Exactly("a file, such as web.star")(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case list:
				return listExamples(cmd)
			case cmd.Flags().Changed("example"):
				return writeExample(cmd, example, filepath.Clean(strings.Join(args, "")))
			}
			return writeStarter(cmd, args[0])
		},
	}
	cmd.Flags().StringVar(&example, "example", "", "write the example with this `name` into a folder")
	cmd.Flags().BoolVar(&list, "list", false, "list the examples")
	return cmd
}

// writeStarter writes the starter playbook to a file, whose name may lack .star.
func writeStarter(cmd *cobra.Command, file string) error {
	path := file
	if filepath.Ext(path) != ".star" {
		path += ".star"
	}
	name := strings.ToLower(strings.TrimSuffix(filepath.Base(path), ".star"))
	name = strings.Trim(notInNames.ReplaceAllString(name, "-"), "-")
	if name == "" {
		return cli.Exit(2, fmt.Sprintf("orch: %q gives the stack no name: use letters or digits", file))
	}
	text, err := starterFor(filepath.Dir(path))
	if err != nil {
		return err
	}
	err = createFile(path, strings.NewReplacer("NAME", name, "FILE", path).Replace(text))
	if errors.Is(err, os.ErrExist) {
		return fmt.Errorf("%s already exists: choose another name", path)
	}
	if err != nil {
		return fmt.Errorf("cannot write the playbook: %w", err)
	}
	return cli.Report(cmd, nil, "Wrote %s: `orch run %s` deploys it.", path, shellwords.Quote(path))
}

// createFile writes a file that doesn't exist yet. After an error, no part of it is left.
func createFile(path, text string) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	if err = errors.Join(err, f.Close()); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return nil
}
