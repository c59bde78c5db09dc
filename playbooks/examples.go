package playbooks

import (
	"embed"
	"io/fs"
	"path"
	"strings"
)

//go:embed tick.star tick_test.star telegraf.conf.tmpl examples/*.star
var examples embed.FS

// Example is a playbook with all files that it needs, for a folder of its own.
type Example struct {
	Name    string
	Summary string // the first line of the playbook's docstring
	Flags   string // what the first command in that docstring sets, such as "--set domain=blog.example.com"
	Files   []File // the playbook, its test, then the others
}

// File is a file of an example.
type File struct{ Name, Text string }

// Examples returns tick.star and the playbooks of the folder examples. The commands in their comments are for the
// folder that has the files, not for the root of this repository.
func Examples() []Example {
	all := []Example{example("tick.star", "telegraf.conf.tmpl")}
	paths, _ := fs.Glob(examples, "examples/*.star") // the pattern is valid
	for _, p := range paths {
		if !strings.HasSuffix(p, "_test.star") {
			all = append(all, example(p))
		}
	}
	return all
}

// example returns the example that consists of a playbook, its test and the other files.
func example(playbook string, others ...string) Example {
	base := strings.TrimSuffix(playbook, ".star")
	e := Example{Name: path.Base(base)}
	moved := strings.NewReplacer(
		"orch test playbooks/examples", "orch test", "orch test playbooks/", "orch test", "playbooks/examples/", "")
	for _, p := range append([]string{playbook, base + "_test.star"}, others...) {
		text, err := examples.ReadFile(p)
		if err != nil {
			panic(err) // an example without a test, or a file that isn't embedded
		}
		e.Files = append(e.Files, File{path.Base(p), moved.Replace(string(text))})
	}
	first, _, _ := strings.Cut(e.Files[0].Text, "\n")
	e.Summary = strings.Trim(first, `"`)
	e.Flags = flagsOfFirstCommand(e.Files[0])
	return e
}

// flagsOfFirstCommand returns the flags of the first command in a playbook's text that deploys it, or "".
func flagsOfFirstCommand(playbook File) string {
	_, rest, _ := strings.Cut(playbook.Text, "orch deploy "+playbook.Name)
	line, _, _ := strings.Cut(rest, "\n")
	flags, _, _ := strings.Cut(line, "#")
	return strings.TrimSpace(flags)
}
