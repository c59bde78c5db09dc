package web

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func (c *cluster) ListImageStandings(
	context.Context, *connect.Request[api.ListImageStandingsRequest],
) (*connect.Response[api.ListImageStandingsResponse], error) {
	return respond(c, &api.ListImageStandingsResponse{})
}

// refreshCluster has a stack whose db has a newer image, unless its state says otherwise.
type refreshCluster struct {
	*stackCluster
	state   string
	refusal error
}

func (c *refreshCluster) ListImageStandings(
	context.Context, *connect.Request[api.ListImageStandingsRequest],
) (*connect.Response[api.ListImageStandingsResponse], error) {
	return connect.NewResponse(&api.ListImageStandingsResponse{Images: []*api.ImageStanding{
		{Stack: "shop", Image: "db:1", Services: []string{"web"}, State: c.state, NewerDigest: "sha256:2"},
	}}), nil
}

func (c *refreshCluster) RefreshStack(
	_ context.Context, r *connect.Request[api.RefreshStackRequest],
) (*connect.Response[api.ApplyResponse], error) {
	c.did = append(c.did, fmt.Sprintf("refresh %s, dry run %t", r.Msg.Images, r.Msg.DryRun))
	return connect.NewResponse(&api.ApplyResponse{
		Changed: !r.Msg.DryRun, Release: 3, Images: []*api.ResolvedImage{{Resolved: r.Msg.Images[0]}},
		Changes:  []*api.Change{{Action: api.ChangeUpdate, Kind: api.KindService, Name: "db"}},
		Warnings: []string{"warning: db writes to volume shop/data"},
	}), c.refusal
}

func TestRefreshIsOfferedForOutdatedImages(t *testing.T) {
	for name, c := range map[string]struct {
		change func(stackPage, *refreshCluster)
		want   []string
	}{
		"outdated": {func(stackPage, *refreshCluster) {},
			[]string{"Refresh images", "updates db", "Installs db:1@sha256:2", "db writes to volume shop/data"}},
		"current": {func(_ stackPage, c *refreshCluster) { c.state = api.ImageCurrent },
			[]string{"!Refresh images", "!outdated"}},
		"stopped": {func(p stackPage, _ *refreshCluster) { p.cs.stacks[0].Stopped = true },
			[]string{"!Refresh images"}},
		"another team": {func(p stackPage, _ *refreshCluster) { p.cs.info.Stacks = []string{"blog"} },
			[]string{"!Refresh images", "outdated: its tag has a newer image"}},
		"refused": {func(_ stackPage, c *refreshCluster) { c.refusal = errors.New("no platform") },
			[]string{"!Refresh images", "no platform"}},
	} {
		t.Run(name, func(t *testing.T) {
			p := newStackPage(t)
			p.cs.stacks[0].Outcome = api.OutcomeSucceeded
			p.cs.stacks[0].Services[1].Image = "db:1"
			cluster := &refreshCluster{stackCluster: p.client, state: api.ImageOutdated}
			c.change(p, cluster)
			p.has(p.openWith(cluster, "/stack/shop")(), c.want...)
			require.NotContains(t, cluster.did, "refresh [db:1@sha256:2], dry run false")
		})
	}
}

func TestRefreshInstallsWhatThePageShowed(t *testing.T) {
	c := &refreshCluster{stackCluster: newStackPage(t).client}
	c.releases = []*api.Release{stackRelease(2, "shop:2")}
	form := url.Values{"stack": {"shop"}, "release": {"1"}, "images": {"db:1@sha256:2"}}
	_, err := actionNamed("refresh")(t.Context(), c, form)
	require.ErrorIs(t, err, errPlanChanged)
	require.Empty(t, c.did)

	form.Set("release", "2")
	require.Contains(t, messageOf(actionNamed("refresh")(t.Context(), c, form)).Text, "as release 3.")
	require.Equal(t, []string{"refresh [db:1@sha256:2], dry run false"}, c.did)
}
