package main

import (
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"orch/cmd/orch/reference"
)

var rewrite = flag.Bool("rewrite", false, "write the pages of docs/reference; `make docs` sets it")

// referencePages returns the pages of docs/reference, by file name.
func referencePages() map[string]string {
	root := newRoot()
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	return map[string]string{"commands.md": reference.Commands(root), "builtins.md": reference.Builtins()}
}

// The checked-in pages are those that the source generates.
func TestReference(t *testing.T) {
	for name, want := range referencePages() {
		path := filepath.Join("../../docs/reference", name)
		if *rewrite {
			require.NoError(t, os.WriteFile(path, []byte(want), 0o644))
		}
		if got, err := os.ReadFile(path); err != nil || string(got) != want {
			t.Errorf("docs/reference/%s is out of date: run `make docs`", name)
		}
	}
}

// No default of a flag brings the user or the machine into the pages.
func TestReferenceIsTheSameEverywhere(t *testing.T) {
	want := referencePages()
	for _, name := range []string{
		"HOME", "USER", "LOGNAME", "TMPDIR", "XDG_CONFIG_HOME", "XDG_STATE_HOME", "XDG_CACHE_HOME", "ORCH_HOME",
		"ORCH_CONFIG", "ORCH_CONTEXT", "DOCKER_HOST",
	} {
		t.Setenv(name, "/elsewhere")
	}
	for name, got := range referencePages() {
		assert.True(t, got == want[name], "%s depends on the environment", name)
	}
}

// Each link within a page leads to exactly one heading, whose anchor is made as on GitHub and GitLab.
func TestReferenceLinks(t *testing.T) {
	punctuation := regexp.MustCompile(`[^\w\- ]`)
	for name, text := range referencePages() {
		anchors, code := map[string]int{}, false
		for line := range strings.Lines(text) {
			if strings.HasPrefix(line, "```") {
				code = !code
			} else if !code && strings.HasPrefix(line, "#") {
				heading := strings.TrimSpace(punctuation.ReplaceAllString(strings.ToLower(line), ""))
				anchors[strings.ReplaceAll(heading, " ", "-")]++
			}
		}
		links := regexp.MustCompile(`\]\(#([^)]*)\)`).FindAllStringSubmatch(text, -1)
		assert.Greater(t, len(links), 50, name)
		for _, m := range links {
			assert.Equal(t, 1, anchors[m[1]], "%s: headings with the anchor %s", name, m[1])
		}
	}
}
