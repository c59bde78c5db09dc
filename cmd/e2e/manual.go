package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TypedCommand finds complete command lines in documents: in backquotes, or after a prompt. It is for tables and blocks
// of code, as prose also names commands without their arguments.
var TypedCommand = regexp.MustCompile("(?m)`(orch [^`]*)`|^\\w*\\$ (orch [^#\n]*)")

// Optional matches the optional parts of such a command: [N], and all but the first of several alternatives.
var Optional = regexp.MustCompile(` \[.*\]| \\\| \w+`)

// commandTable matches the head of a table of commands.
var commandTable = regexp.MustCompile(`(?m)^\| (Task \| Command|do \| with) \|$`)

// Manual is the text of the README and of the manual's pages.
type Manual string

// OpenManual reads the README and the manual.
func OpenManual(t *testing.T) Manual {
	t.Helper()
	pages, err := filepath.Glob(Root + "/docs/*.md")
	if err != nil || len(pages) == 0 {
		t.Fatalf("no manual: %v", err)
	}
	var all []byte
	for _, page := range append([]string{Root + "/README.md"}, pages...) {
		b, err := os.ReadFile(page)
		Must(t, err)
		all = append(append(all, '\n'), b...)
	}
	return Manual(all)
}

// Sight is what a reader of the README sees after running one of its commands.
type Sight struct {
	Shows   string // a regular expression for its output
	Code    int
	Follows bool   // until Ctrl-C
	First   string // run before it, where the README's order leaves nothing to act on
	At      string // the host, where there are several; "": n2
}

// Walk runs the commands of the sections' tables in their order. sights must have exactly these commands.
func (r Manual) Walk(t *testing.T, sights map[string]Sight, types func(line string, want Sight), sections ...string) {
	t.Helper()
	typed := map[string]bool{}
	for _, section := range sections {
		for _, command := range r.Commands(t, section) {
			want, known := sights[command]
			if !known {
				t.Errorf("%s: what does a reader see of `%s`? Add it to the test's sights", section, command)
				continue
			}
			typed[command] = true
			if want.First != "" {
				types(want.First, Sight{})
			}
			types(command, want)
		}
	}
	for command := range sights {
		if !typed[command] {
			t.Errorf("the README doesn't show `%s` any more", command)
		}
	}
}

// Block returns the first block of code that contains a text.
func (r Manual) Block(t *testing.T, with string) string {
	t.Helper()
	for i, b := range strings.Split(string(r), "```") {
		if i%2 == 1 && strings.Contains(b, with) {
			_, code, _ := strings.Cut(b, "\n")
			return code
		}
	}
	t.Fatalf("the README has no block with %q", with)
	return ""
}

// Commands returns the commands of a section's table.
func (r Manual) Commands(t *testing.T, section string) (all []string) {
	t.Helper()
	_, text, ok := strings.Cut(string(r), "\n"+section+"\n")
	head := commandTable.FindStringIndex(text)
	if !ok || head == nil {
		t.Fatalf("the README has no section %q with a table", section)
	}
	text, _, _ = strings.Cut(text[head[1]:], "\n\n")
	for _, m := range TypedCommand.FindAllStringSubmatch(text, -1) {
		all = append(all, m[1]+m[2])
	}
	return all
}
