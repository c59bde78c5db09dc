package web

import (
	"context"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

func (c *storageCluster) ListImageStandings(
	context.Context, *connect.Request[api.ListImageStandingsRequest],
) (*connect.Response[api.ListImageStandingsResponse], error) {
	ago := func(days int) *timestamppb.Timestamp { return timestamppb.New(time.Now().AddDate(0, 0, -days)) }
	return connect.NewResponse(&api.ListImageStandingsResponse{Images: []*api.ImageStanding{
		{Stack: "shop", Services: []string{"a"}, Image: "a:1", State: api.ImageCurrent, CreatedAt: ago(3)},
		{Stack: "shop", Services: []string{"b"}, Image: "b:1", State: api.ImageUnchecked, Reason: "it says " + evil},
		{Stack: "shop", Services: []string{"c/proxy"}, Image: "c:1", State: api.ImageOutdated, OutdatedSince: ago(9)},
		{Stack: "shop", Services: []string{"d"}, Image: "d:1", State: api.ImageCurrent, CreatedAt: ago(300)},
	}}), nil
}

func TestImagesPageShowsWhatIsOutdated(t *testing.T) {
	text := storagePageHas(newStorageCluster().browser(t), "/images",
		`badge good">current`, "3d ago", "Not checked: it says", `badge warn">outdated`, "newer image seen 9d ago",
		"shop/c/proxy", "more than six months old")
	require.Less(t, strings.Index(text, ">c:1<"), strings.Index(text, ">a:1<"), "an outdated image comes first")
}
