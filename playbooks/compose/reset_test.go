package compose_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/playbooks/compose"
	"orch/playbooks/compose/project"
)

// A !reset that compose-go ignores keeps its entry, as in Compose, and gets a note.
func TestIgnoredReset(t *testing.T) {
	web := func(keys string) string { return "services:\n  web: {image: nginx, " + keys + "}\n" }
	files := map[string]string{
		"map":              web("environment: {FOO: a}"),
		"list":             web("environment: [FOO=a]"),
		"other":            web("environment: {AN: a}"),
		"reset":            web("environment: {FOO: !reset null}"),
		"override":         web("environment: !override {AN: a}"),
		"label":            web("labels: [a.FOO=a]"),
		"label-reset":      web("labels: {a.FOO: !reset null}"),
		"alias":            "x-gone: &gone !reset null\n" + web("environment: {FOO: *gone}"),
		"include":          "include: [{path: [map, other, reset]}]",
		"include-override": "include: [{path: [map, other, override]}]",
		"extends":          web("extends: {file: list, service: web}, environment: {FOO: !reset null}"),
		"extends-override": web("extends: {file: list, service: web}, environment: !override {AN: a}"),
	}
	dir := t.TempDir()
	for name, text := range files {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	for _, c := range []struct {
		files  string
		isKept bool
		noteAt string
	}{
		{"map reset", false, ""},
		{"map reset other", false, ""},
		{"map reset map", true, ""},
		{"map reset list", true, ""},
		{"map other reset", true, "reset:2"},
		{"map other override", false, ""},
		{"list reset", true, "reset:2"},
		{"list alias", true, "alias:3"},
		{"label label-reset", true, "label-reset:2"},
		{"include", true, "reset:2"},
		{"include-override", false, ""},
		{"extends", true, "extends:2"},
		{"extends-override", false, ""},
	} {
		t.Run(c.files, func(t *testing.T) {
			var o project.Options
			for name := range strings.FieldsSeq(c.files) {
				o.Files = append(o.Files, filepath.Join(dir, name))
			}
			p, err := project.Read(t.Context(), o)
			require.NoError(t, err)
			made, err := compose.Import(p, compose.Options{Name: "app"})
			require.NoError(t, err)
			require.Equal(t, c.isKept, strings.Contains(string(made.Text), "FOO"), "%s", made.Text)
			noteAt := ""
			for _, n := range made.Notes {
				if strings.Contains(n.Text, "!override") {
					noteAt += fmt.Sprintf("%s:%d", n.Place.File, n.Place.Line)
				}
			}
			require.Equal(t, c.noteAt, noteAt)
		})
	}
}
