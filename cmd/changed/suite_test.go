package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// These tests compare the real directives with the checkout.

func TestEachPatternMatchesAFile(t *testing.T) {
	t.Chdir("../..")
	names, err := filepath.Glob("cmd/e2e/*/*_test.go")
	require.NoError(t, err)
	for _, name := range append(names, "cmd/demo/world_test.go") {
		var s suite
		require.NoError(t, s.addFile(name))
		for _, pattern := range slices.Concat(s.covers, s.files[0].covers) {
			matches, err := filepath.Glob(pattern)
			assert.NoError(t, err, name)
			assert.NotEmpty(t, matches, "%s covers %s, which matches nothing", name, pattern)
		}
	}
}

// Any other test would only run before a release.
func TestEachTestOnHostsIsInCIOrCoversSomething(t *testing.T) {
	t.Chdir("../..")
	source, err := os.ReadFile("cmd/e2e/hosts/main_test.go")
	require.NoError(t, err)
	_, rest, _ := strings.Cut(string(source), "var coreTests")
	coreTests, _, _ := strings.Cut(rest, "}")

	s, err := loadSuite("cmd/e2e/hosts")
	require.NoError(t, err)
	for _, file := range s.files {
		for _, test := range file.tests {
			isInCI := strings.Contains(coreTests, test+",")
			assert.True(t, isInCI || file.hasDirectives(), "%s needs a line %sPATH...", file.covers[0], directive)
		}
	}
}
