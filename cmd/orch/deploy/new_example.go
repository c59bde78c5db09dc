package deploy

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/internal/shellwords"
	"orch/internal/sizelimit"
	"orch/internal/spelling"
	"orch/playbooks"
)

// listExamples prints the name and the summary of each example.
func listExamples(cmd *cobra.Command) error {
	t := &cli.Table{Header: []string{"EXAMPLE", "DESCRIPTION"}}
	for _, e := range playbooks.Examples() {
		t.Add(e.Name, e.Summary)
	}
	return cli.Report(cmd, t.Print(cmd, "table"), "\n`orch new --example NAME DIR` writes an example into a folder.")
}

// findExample returns the example with a name, which may end in .star.
func findExample(name string) (playbooks.Example, error) {
	var names []string
	short := strings.TrimSuffix(name, ".star")
	for _, e := range playbooks.Examples() {
		if e.Name == short {
			return e, nil
		}
		names = append(names, e.Name)
	}
	text := fmt.Sprintf("orch: there is no example %q", name)
	if near := spelling.Nearest(short, names); near != "" {
		text += fmt.Sprintf("; did you mean %q?", near)
	}
	return playbooks.Example{}, cli.Exit(2, text+"\n`orch new --list` lists the examples.")
}

// writeExample writes an example into dir, and prints the commands to type next.
func writeExample(cmd *cobra.Command, name, dir string) error {
	e, err := findExample(name)
	if err != nil {
		return err
	}
	written, err := createFiles(dir, e.Files)
	if err != nil {
		return fmt.Errorf("cannot write the example %s: %w", e.Name, err)
	}
	out := cmd.OutOrStdout()
	if len(written) == 0 {
		fmt.Fprintf(out, "%s already has the example %s.\n", dir, e.Name)
	}
	for _, path := range written {
		fmt.Fprintln(out, "Wrote "+path)
	}
	playbook := shellwords.Quote(filepath.Join(dir, e.Files[0].Name))
	test := shellwords.Quote(filepath.Join(dir, e.Files[1].Name))
	advice, arguments := "Read the playbook, then test and deploy it", playbook
	if e.Flags != "" {
		advice += " with your own values"
		arguments += " " + e.Flags
	}
	fmt.Fprintf(out, "\n%s:\n  orch test %s\n  orch run %s\n", advice, test, arguments)
	return nil
}

// createFiles creates the files that dir lacks, and dir itself, and returns their paths. It writes nothing if one of
// them exists with other content.
func createFiles(dir string, files []playbooks.File) (written []string, err error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	for _, f := range files {
		path := filepath.Join(dir, f.Name)
		err := createFile(path, f.Text)
		if errors.Is(err, os.ErrExist) {
			if hasText(path, f.Text) {
				continue
			}
			err = fmt.Errorf("%s already exists with other content: choose another folder", path)
		}
		if err != nil {
			for _, path := range written {
				err = errors.Join(err, os.Remove(path))
			}
			return nil, err
		}
		written = append(written, path)
	}
	return written, nil
}

// hasText reports whether path is a regular file with this text.
func hasText(path, text string) bool {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() || info.Size() != int64(len(text)) {
		return false
	}
	b, err := sizelimit.Text.ReadFile(path)
	return err == nil && string(b) == text
}
