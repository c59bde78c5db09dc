package manage

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

func TestNotesOnImages(t *testing.T) {
	now := time.Now()
	daysAgo := func(n int) *timestamppb.Timestamp {
		return timestamppb.New(now.Add(-time.Duration(n) * 24 * time.Hour))
	}
	notes := standingNotes([]*api.ImageStanding{
		{Stack: "blog", Image: "build:.", Services: []string{"web/a"}, State: api.ImageBuilt, CreatedAt: daysAgo(200)},
		{Stack: "blog", Image: "redis:8", State: api.ImageCurrent, CreatedAt: daysAgo(170)},
		{Stack: "blog", Image: "wordpress:6", State: api.ImageCurrent, CreatedAt: daysAgo(200)},
		{Stack: "shop", Image: "a:1", State: api.ImageUnchecked, Reason: "its first check is still to come"},
		{Stack: "shop", Image: "b:1", State: api.ImageUnchecked, Reason: "its first check is still to come"},
		{
			Stack: "shop", Image: "c:1", Services: []string{"c/proxy"}, State: api.ImageOutdated,
			CreatedAt: daysAgo(200), RefreshAt: daysAgo(0),
		},
		{
			Stack: "shop", Image: "d:1", Services: []string{"d"}, State: api.ImageOutdated,
			FailingSince: daysAgo(4), Reason: "it says 404",
		},
		{Stack: "wiki", Image: "e:1", Services: []string{"e"}, State: api.ImageOutdated},
	}, nil, now)
	require.Equal(t, strings.Fields(`
		build:. in blog: It was built more than six months ago, so it may lack patches:
		deploy its playbook with --refresh web to build it on a newer base.
		wordpress:6 in blog: It is more than six months old and its tag has no newer image: check whether the tag is
		still maintained.
		a:1 in shop, b:1 in shop: Not checked: its first check is still to come.
		c:1 in shop: An automatic refresh is due, and begins after its backups and the refreshes of other stacks.
		d:1 in shop: It says 404. Its checks have been failing for 4d.
		To install the newer images, run `+"`orch stack refresh shop c`."+`
		To install the newer images, run `+"`orch stack refresh wiki`."), strings.Fields(notes))
}

func TestAViewerIsToldWhoMayRefresh(t *testing.T) {
	outdated := []*api.ImageStanding{{Stack: "wiki", Image: "e:1", Services: []string{"e"}, State: api.ImageOutdated}}
	require.Equal(t,
		"To install the newer images, run `orch stack refresh wiki` (ask an operator who may deploy stack wiki).\n",
		standingNotes(outdated, &api.InfoResponse{Role: api.RoleView}, time.Now()))
}
