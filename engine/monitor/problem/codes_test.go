package problem

import (
	"os"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// The manual lists all codes, in alphabetical order.
func TestCodesAreDocumented(t *testing.T) {
	matches := func(path, pattern string) (all []string) {
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		for _, m := range regexp.MustCompile(pattern).FindAllSubmatch(text, -1) {
			all = append(all, string(m[1]))
		}
		return all
	}
	codes := slices.Concat(matches("codes.go", `Code = "(\w+)"`),
		matches("../../api/values.go", `Symptom\w+ += "(\w+)"`),
		[]string{string(CodeTaskRestarting), string(CodeDataKept), string(CodeImageFilesHidden),
			string(CodeJobOverdue), string(CodeCPUThrottled)})
	slices.Sort(codes)
	require.Equal(t, codes, matches("../../../docs/reference/problems.md", "(?m)^\\| `([a-z]+_[a-z_]+)` \\|"))
}
