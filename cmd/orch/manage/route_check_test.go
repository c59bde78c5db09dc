package manage

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
)

func TestNoFindingsAreAnEmptyArray(t *testing.T) {
	var out strings.Builder
	cmd := &cobra.Command{}
	cmd.SetOut(&out)
	require.NoError(t, printFindings(cmd, "json", nil))
	require.JSONEq(t, "[]", out.String())
}
