package deploy

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"orch/cmd/internal/clients"
	"orch/engine/api"
)

func TestATemporaryStackMatchesAPattern(t *testing.T) {
	for patterns, want := range map[string]string{
		"": "once-x", "shop-* once-*": "once-x", "shop shop-*": "shop-once-x", "*-dev-*": "once-x-dev-0",
		"pr-[1-9]?-*": "pr-10-once-x",
	} {
		got, err := nameWithin(strings.Fields(patterns), "once-x")
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	for _, pattern := range []string{"shop", "shop-?", strings.Repeat("a", 60) + "*"} {
		_, err := nameWithin([]string{pattern}, "once-x")
		require.ErrorContains(t, err, "ask an admin", "it could replace and remove a stack of the team")
	}
}

func TestRunOnceSaysWhyItsStackIsGone(t *testing.T) {
	require.ErrorContains(t, removedEarly("s", time.Minute, time.Hour), "expired after 1m")
	require.ErrorContains(t, removedEarly("s", time.Hour, time.Minute), "an operator removed")
	require.ErrorContains(t, removedEarly("s", 0, time.Minute), "an operator removed")
}

type clusterWithoutJobs struct{ clients.Cluster }

func (clusterWithoutJobs) ListJobs(
	context.Context, *connect.Request[api.ListJobsRequest],
) (*connect.Response[api.ListJobsResponse], error) {
	return nil, connect.NewError(connect.CodeNotFound, errors.New("there is no such job"))
}

func TestRunOnceEndsIfItsJobIsRemovedBeforeItStarts(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cmd := &cobra.Command{}
	cmd.SetContext(ctx)
	_, err := followFirst(cmd, clusterWithoutJobs{}, "once/alpine")
	require.Equal(t, connect.CodeNotFound, connect.CodeOf(err))
}
