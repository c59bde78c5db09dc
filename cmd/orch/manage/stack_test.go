package manage

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/state/phrase"
)

func TestAMarkFollowsTheTableOfReleases(t *testing.T) {
	mark := &api.Regression{Service: "web", Failed: 9, Requests: 10}
	releases := []*api.Release{{Number: 2, Outcome: api.OutcomeSucceeded, Regressions: []*api.Regression{mark}}}
	var table, notes strings.Builder
	cmd := &cobra.Command{}
	cmd.SetOut(&table)
	cmd.SetErr(&notes)
	require.NoError(t, releaseTable(releases).Print(cmd, "table"))
	require.Regexp(t, `\n2 +succeeded`, table.String())
	require.Equal(t, "\nRelease 2: web: the new version has failed 9 of 10 requests\n", notes.String())
}

func TestTheMarkOfARestartNamesNoNewVersion(t *testing.T) {
	marks := []*api.Regression{{Service: "web", Failed: 9, Requests: 10, OldRequests: 20}}
	releases := []*api.Release{{Number: 2, CausePhrase: phrase.Restart("web"), Regressions: marks}}
	var table strings.Builder
	cmd := &cobra.Command{}
	cmd.SetOut(&table)
	require.NoError(t, releaseTable(releases).Print(cmd, "wide"))
	require.Contains(t, table.String(), "web: the restarted tasks have failed 9 of 10 requests, and the earlier ones 0")
}
