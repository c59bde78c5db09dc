package verdict_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/verdict"
)

func TestTheAdvisedRefreshLeavesOutImagesWithAReason(t *testing.T) {
	outdated := func(programs, reason string) *api.ImageStanding {
		return &api.ImageStanding{
			Stack: "shop", State: api.ImageOutdated, Services: strings.Fields(programs), Reason: reason,
		}
	}
	command := func(images ...*api.ImageStanding) string { return verdict.RefreshCommand(images) }
	failed := outdated("api/proxy", "it has failed")
	require.Equal(t, "orch stack refresh shop", command(outdated("api", ""), outdated("db", "")))
	require.Equal(t, "orch stack refresh shop db", command(failed, outdated("db/agent", "")))
	require.Equal(t, "orch stack refresh shop worker", command(failed, outdated("api worker", "")))
	require.Equal(t, "orch stack refresh shop check db", command(failed, outdated("check db", "")))
	require.Empty(t, command(failed, outdated("api", "")), "the sidecar would get its image too")
	require.Empty(t, command(failed))
}
