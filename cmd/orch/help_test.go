package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// dialect has words that this field has a common word for: start, roll back, notify, continue.
var dialect = regexp.MustCompile(`(?i)\b(begin|begins|begun|anew|taken back|takes back|mended|there is none|` +
	`tell|tells|told|goes on|is no \w+ of|hears|gets to know|that of|is to have|` +
	`one a line|leads the requests|findings are wrong)\b`)

// documentDialect has the words of dialect that documents avoid, too.
var documentDialect = regexp.MustCompile(`(?i)\b(begin|begins|begun|anew|taken back|takes back|mended|there is none)\b`)

func TestWordsOfDocuments(t *testing.T) {
	pages, _ := filepath.Glob("../../*.md")
	manual, _ := filepath.Glob("../../docs/*.md")
	generated, _ := filepath.Glob("../../docs/reference/*.md")
	designs, _ := filepath.Glob("../../*/DESIGN.md")
	groups, _ := filepath.Glob("../../engine/*/DESIGN.md")
	for _, path := range slices.Concat(pages, manual, generated, designs, groups) {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		number := 0
		for line := range strings.Lines(string(text)) {
			number++
			if word := documentDialect.FindString(line); word != "" {
				t.Errorf("%s:%d: %q in %q", path, number, word, line)
			}
		}
	}
}

// Texts that commands print avoid the words of dialect. Literals without a space are values, not texts.
func TestWordsOfTexts(t *testing.T) {
	eachLiteral(t, "cmd", func(where, text string) {
		if word := dialect.FindString(text); word != "" && strings.Contains(text, " ") {
			t.Errorf("%s: %q in %q", where, word, text)
		}
	})
}

// Help fits on a terminal. Each command and flag has a description, and the name of a flag's value is one word.
func TestHelp(t *testing.T) {
	var walk func(*cobra.Command)
	walk = func(c *cobra.Command) {
		if c.Short == "" {
			t.Errorf("%s has no description", c.CommandPath())
		}
		for line := range strings.Lines(c.Long + "\n" + c.Example + "\n" + c.Short) {
			if n := utf8.RuneCountInString(strings.TrimSpace(line)); n > 80 {
				t.Errorf("%s: %d columns: %s", c.CommandPath(), n, line)
			}
			if word := dialect.FindString(line); word != "" {
				t.Errorf("%s: %q in %q", c.CommandPath(), word, line)
			}
		}
		c.LocalFlags().VisitAll(func(f *pflag.Flag) {
			value, usage := pflag.UnquoteUsage(f)
			if usage == "" || strings.Contains(value, " ") {
				t.Errorf("%s --%s %q: %s", c.CommandPath(), f.Name, value, usage)
			}
			if word := dialect.FindString(usage); word != "" {
				t.Errorf("%s --%s: %q", c.CommandPath(), f.Name, word)
			}
		})
		for _, sub := range c.Commands() {
			walk(sub)
		}
	}
	walk(newRoot())
}
