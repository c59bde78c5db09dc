package problem

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/internal/span"
)

func TestNotesOnPatches(t *testing.T) {
	ev := healthy()
	daysAgo := func(n time.Duration) *timestamppb.Timestamp { return timestamppb.New(ev.Now.Add(-n * span.Day)) }
	for name, c := range map[string]struct {
		image        *api.ImageStanding
		code         Code // "": there is no finding
		text, advice string
	}{
		"current": {image: &api.ImageStanding{State: api.ImageCurrent, CreatedAt: daysAgo(900)}},
		"pinned":  {image: &api.ImageStanding{State: api.ImagePinned, CreatedAt: daysAgo(900)}},
		"undated": {image: &api.ImageStanding{State: api.ImageBuilt}},
		"outdated": {
			&api.ImageStanding{State: api.ImageOutdated, OutdatedSince: daysAgo(3), CreatedAt: daysAgo(900)},
			CodeImageOutdated, "app:1 has had a newer image for 3d", "run `orch stack refresh shop`",
		},
		"about to be refreshed": {
			&api.ImageStanding{State: api.ImageOutdated, OutdatedSince: daysAgo(1), RefreshAt: daysAgo(-2)},
			CodeImageOutdated, "which orch installs in 2d", "wait, or run",
		},
		"not refreshed": {
			&api.ImageStanding{
				State: api.ImageOutdated, OutdatedSince: daysAgo(1), Automatic: true, Reason: "it has no backup",
			},
			CodeImageOutdated, "orch starts no refresh, because it has no backup", "`orch image outdated shop`",
		},
		"rolled back": {
			&api.ImageStanding{State: api.ImageOutdated, OutdatedSince: daysAgo(1), Reason: "it has failed"},
			CodeImageOutdated, "for 24h, but it has failed", "`orch image outdated shop`",
		},
		"failing for a while": {image: &api.ImageStanding{State: api.ImageUnchecked, FailingSince: daysAgo(2)}},
		"failing for days": {
			&api.ImageStanding{State: api.ImageUnchecked, FailingSince: daysAgo(3), Reason: "401"},
			CodeImageUnchecked, "for 3d: 401", "`orch registry ls`",
		},
	} {
		t.Run(name, func(t *testing.T) {
			c.image.Stack, c.image.Image, c.image.Services = "shop", "app:1", []string{"web/proxy"}
			ev.Standings = []*api.ImageStanding{c.image}
			found := ev.Examine()
			if c.code == "" {
				require.Empty(t, found)
				return
			}
			require.Len(t, found, 1)
			require.Equal(t, c.code, found[0].Code)
			require.Equal(t, Note, found[0].Severity)
			require.Contains(t, found[0].Problem, c.text)
			require.Contains(t, found[0].Advice, c.advice)
		})
	}
}

func TestAnOutdatedStackIsOneEventAfterTwoWeeks(t *testing.T) {
	ev := healthy()
	ev.Nodes = nil // their certificates would expire
	began := ev.Now
	for i, image := range []string{"app:1", "db:17"} {
		since := timestamppb.New(began.Add(time.Duration(i) * span.Day))
		ev.Standings = append(ev.Standings, &api.ImageStanding{
			Stack: "shop", Services: []string{"web"}, Image: image, State: api.ImageOutdated, OutdatedSince: since,
		})
	}
	ev.Standings = append(ev.Standings,
		&api.ImageStanding{Stack: "shop", Image: "old:1", State: api.ImageCurrent, CreatedAt: &timestamppb.Timestamp{}})
	var w Watch
	var rows []*api.Problem
	for ; ev.Now.Sub(began) < 60*span.Day; ev.Now = ev.Now.Add(time.Hour) {
		raised := w.Next(ev.Examine(), rows, func() []*api.Event { return nil }, ev.Now)
		if len(raised) > 0 {
			require.Equal(t, 14*span.Day, ev.Now.Sub(began))
		}
		rows = append(rows, raised...)
	}
	require.Len(t, rows, 1)
	require.Regexp(t, "app:1.*; db:17", rows[0].Text)
}

func TestANoteNamesOnlyAFewImages(t *testing.T) {
	ev := healthy()
	since := timestamppb.New(ev.Now.Add(-time.Hour))
	for _, image := range []string{"a:1", "b:1", "c:1", "d:1", "e:1"} {
		ev.Standings = append(ev.Standings, &api.ImageStanding{
			Stack: "shop", Image: image, State: api.ImageOutdated, OutdatedSince: since,
		})
	}
	require.Regexp(t, "^a:1 [^;]*; b:1 [^;]*; `orch image outdated shop` lists all 5 such images$",
		ev.Examine()[0].Problem)
}

func TestAnImageThatIsGoneIsNotedAtOnce(t *testing.T) {
	for reason, advice := range map[string]string{
		"":              "run `orch stack refresh shop web`",
		"it has failed": "push a working image under that tag, and run `orch stack refresh shop web`",
	} {
		ev := healthy()
		ev.Standings = []*api.ImageStanding{{
			Stack: "shop", Services: []string{"web"}, Image: "app:1", Gone: true, Reason: reason,
			State: api.ImageOutdated, OutdatedSince: timestamppb.New(ev.Now),
		}}
		found := ev.Examine()
		i := slices.IndexFunc(found, func(f Finding) bool { return f.Code == "image_gone" })
		require.NotEqual(t, -1, i)
		require.Equal(t, Note, found[i].Severity)
		require.False(t, found[i].hasNoEvent)
		require.Contains(t, found[i].Problem, "app:1")
		require.Equal(t, advice, found[i].Advice)
	}
}
