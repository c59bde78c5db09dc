package language

import (
	"io"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"orch/playbooks/eval"
)

func TestMissedLinesOfTheLibraryDoNotFailCoverMin(t *testing.T) {
	cmd := &cobra.Command{}
	cmd.SetOut(io.Discard)
	files := []eval.CoveredFile{{File: "@orch//rollout.star", Lines: 6}, {File: "web.star", Lines: 4, Reached: 3}}
	require.Empty(t, printCoverage(cmd, files, "", 90))
	require.NotEmpty(t, printCoverage(cmd, files, "", 91))
}
