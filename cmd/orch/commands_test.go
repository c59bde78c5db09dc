package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"orch/cmd/e2e"
	"orch/engine/control/rollout"
)

// namedCommand finds commands in texts: in backquotes, after a colon, or on a line of their own, as in examples.
var namedCommand = regexp.MustCompile("(?m)(?:`|: |^\\w*\\$ |^  +)orch ([^`\n]*)")

// TestNamedCommandsExist parses every command that texts of the program and its documents name.
func TestNamedCommandsExist(t *testing.T) {
	root := newRoot()
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	found := 0
	check := func(where, text string) {
		for _, m := range namedCommand.FindAllStringSubmatch(text, -1) {
			found++
			if why := unknownCommand(root, strings.Fields(m[1])); why != "" {
				t.Errorf("%s: `orch %s`: %s", where, strings.TrimSpace(m[1]), why)
			}
		}
	}
	for _, dir := range []string{"agent", "builtins", "cmd", "engine", "internal", "playbooks"} {
		eachLiteral(t, dir, check)
	}
	pages, _ := filepath.Glob("../../docs/*.md") // the pattern is valid
	rules, _ := filepath.Glob("../../docs/reference/*.md")
	for _, page := range append(pages, rules...) {
		if _, isGenerated := referencePages()[filepath.Base(page)]; isGenerated {
			continue // its texts are checked in the source
		}
		check(page, e2e.Read(t, page))
	}
	for _, doc := range []string{"README.md", "CONTRIBUTING.md", "engine/DESIGN.md"} {
		text, err := os.ReadFile(filepath.Join("../..", doc))
		if err != nil {
			t.Fatal(err)
		}
		check(doc, string(text))
		for line := range strings.Lines(string(text)) {
			if !strings.HasPrefix(line, "|") && !strings.Contains(line, "$ orch ") {
				continue
			}
			for _, m := range e2e.TypedCommand.FindAllStringSubmatch(line, -1) {
				if err := parses(e2e.Optional.ReplaceAllString(m[1]+m[2], "")); err != nil {
					t.Errorf("%s: `%s`: %v", doc, m[1]+m[2], err)
				}
			}
		}
	}
	for _, signal := range []string{"promote", "pause", "resume", "abort", "retry", "second"} {
		check("signal "+signal, "`"+rollout.SignalCommand("shop/web", signal)+"`")
	}
	if found < 100 {
		t.Errorf("only %d commands found", found)
	}
}

// eachLiteral calls f with every string literal of a folder's Go files and its position. Tests and generated files are
// left out.
func eachLiteral(t *testing.T, dir string, f func(where, text string)) {
	t.Helper()
	err := filepath.WalkDir(filepath.Join("../..", dir), func(path string, e fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") ||
			strings.HasSuffix(path, "_test.go") || strings.HasSuffix(path, ".pb.go") {
			return err
		}
		files := token.NewFileSet()
		file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		ast.Inspect(file, func(n ast.Node) bool {
			if lit, ok := n.(*ast.BasicLit); ok && lit.Kind == token.STRING {
				text, err := strconv.Unquote(lit.Value)
				if err != nil {
					t.Error(err)
				}
				f(files.Position(lit.Pos()).String(), text)
			}
			return true
		})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// unknownCommand returns the part of a command that the CLI doesn't have, or "". It ignores arguments.
func unknownCommand(root *cobra.Command, words []string) string {
	cmd := root
	for i, full := range words {
		word := strings.Trim(full, "`,;.:)'\"")
		name, _, _ := strings.Cut(word, "=")
		word, _, _ = strings.Cut(word, "|") // one of several alternatives
		switch {
		case word == "" || word == `\|` || word == "#" || word == "…" || word == "->":
			return "" // another command, a comment
		case strings.HasPrefix(name, "--") && len(name) > 2:
			known := cmd.Flags().Lookup(name[2:]) != nil || cmd.InheritedFlags().Lookup(name[2:]) != nil
			if !known && name != "--help" && name != "--version" {
				return "no flag " + name
			}
		case strings.HasPrefix(word, "-"):
		case cmd.HasSubCommands():
			next, _, err := cmd.Find([]string{word})
			if err != nil || next == cmd {
				return "no command " + strconv.Quote(word)
			}
			cmd = next
		case cmd.Name() == "exec" && strings.Contains(words[i-1], "/"):
			return "" // the task's program has its own flags
		}
		if strings.ContainsAny(full[len(full)-1:], ";,") {
			return "" // a list of commands
		}
	}
	return ""
}
