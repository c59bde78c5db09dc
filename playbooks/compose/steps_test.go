package compose_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// A direct call of a step would skip its legacy wrapper, so an upgrade could replace deployed tasks.
func TestStepsAreTheOnlySeam(t *testing.T) {
	read := func(file string) string {
		content, err := os.ReadFile(file)
		require.NoError(t, err)
		return string(content)
	}
	var steps []string
	for _, method := range regexp.MustCompile(`(?m)^\t(\w+)\(`).FindAllStringSubmatch(read("steps.go"), -1) {
		steps = append(steps, method[1])
	}
	require.NotEmpty(t, steps)
	directCall := regexp.MustCompile(`\bim\.(` + strings.Join(steps, "|") + `)\b`)
	legacyField := regexp.MustCompile(
		`\.(EarlyServices|IsEarlyStack|Unbuilt|ReleasedServices|IsReleasedStack|OldEngines|OwnValues)\b`)

	files, err := filepath.Glob("*.go")
	require.NoError(t, err)
	for _, file := range files {
		if strings.HasPrefix(file, "legacy_") || strings.HasSuffix(file, "_test.go") {
			continue
		}
		assert.Empty(t, directCall.FindAllString(read(file), -1), "%s: call these through im.steps", file)
		assert.Empty(t, legacyField.FindAllString(read(file), -1), "%s: use these in a legacy file", file)
	}
}
