package cli

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
)

func TestCompactTable(t *testing.T) {
	const image = "image=registry.example.com/team/shop/frontend-with-a-long-name:2026.12.1"
	table := &Table{
		Header: []string{"ID", "BY", "HASH", "PARAMS", "WHY"},
		Compact: &Compact{
			Columns: []string{"ID", "BY", "PARAMS"}, Shorten: []string{"BY", "PARAMS"}, Notes: []string{"WHY"},
		},
	}
	table.Add("2", "alice@example.com", "abc", image, strings.Repeat("it failed again; ", 5)+"see the logs")
	table.Add("1", "bob", "def", "name="+strings.Repeat("日本", 20), "")
	show := func(output string) (string, string) {
		var stdout, stderr strings.Builder
		cmd := &cobra.Command{}
		cmd.SetOut(&stdout)
		cmd.SetErr(&stderr)
		require.NoError(t, table.Print(cmd, output))
		return stdout.String(), stderr.String()
	}
	stdout, stderr := show("table")
	require.Equal(t, `ID  BY                 PARAMS
2   alice@example.com  image=registry.example.com/t…d-with-a-long-name:2026.12.1
1   bob                name=日本日本日本日本日本日…日本日本日本日本日本日本日本
`, stdout)
	require.Equal(t, `
2: it failed again; it failed again; it failed again; it failed again; it
  failed again; see the logs
-o wide shows the shortened values in full.
`, stderr)

	stdout, stderr = show("wide")
	require.Regexp(t, `2 +alice@example.com +abc +`+image+` +it failed.*see the logs\n`, stdout)
	require.Empty(t, stderr)
}
