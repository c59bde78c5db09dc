package tags

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func atHour(hour int) time.Time { return time.Date(2030, 1, 1, hour, 0, 0, 0, time.UTC) }

// checked returns a row after a check at some hour. Each image has a manifest of its own.
func checked(row *api.Tag, hour int, current string, running ...Running) *api.Tag {
	s := Sighting{At: atHour(hour), Digest: current, Platforms: map[string]map[string]string{}}
	for _, digest := range Unknown(row, running, current) {
		s.Platforms[digest] = map[string]string{"linux/amd64": digest}
	}
	return Trim(Record("app", row, running, s), running)
}

// sightings lists images with the hours of their first sight.
func sightings(images []*api.TagImage) string {
	var all []string
	for _, image := range images {
		if image.SeenAt == nil {
			all = append(all, image.Digest)
		} else {
			all = append(all, fmt.Sprint(image.Digest, "@", image.SeenAt.AsTime().Hour()))
		}
	}
	return strings.Join(all, " ")
}

var onAmd64 = []string{"linux/amd64"}

func TestRowsFollowATag(t *testing.T) {
	a, b, c := Running{"a", atHour(0)}, Running{"b", atHour(5)}, Running{"c", atHour(5)}
	require.Empty(t, Unknown(nil, []Running{a}, "a"))
	require.Nil(t, checked(nil, 1, "a", a))

	require.Equal(t, []string{"b", "a"}, Unknown(nil, []Running{a}, "b"))
	row := checked(checked(nil, 2, "b", a), 3, "b", a)
	require.Equal(t, "a b@2", sightings(row.Images))
	require.Empty(t, Unknown(row, []Running{a}, "b"))
	row = checked(row, 4, "c", a)
	require.Equal(t, "a b@2 c@4", sightings(row.Images))

	require.Equal(t, "b@2 c@4", sightings(Trim(row, []Running{b}).Images))
	require.Nil(t, Trim(row, []Running{c}))
	require.Equal(t, "a b@2", sightings(checked(row, 6, "b", a).Images), "c was withdrawn")
	require.Nil(t, checked(row, 6, "a", a))

	row = checked(row, 6, "b", a, c)
	require.Equal(t, "b@2", sightings(Newer(row, "c", onAmd64)), "the stack that runs a withdrawn image is told")
	require.Equal(t, "b@2", sightings(Newer(row, "a", onAmd64)), "no other is offered it")
}

func TestImagesThatNoCheckHasSeenAreNeverDowngraded(t *testing.T) {
	a := Running{"a", atHour(0)}
	row := checked(checked(nil, 2, "b", a), 4, "c", a)
	old, between := Running{"old", atHour(1)}, Running{"x", atHour(5)}
	require.Equal(t, row, Trim(row, []Running{old, {"c", atHour(5)}}), "the next check places it")
	row = checked(row, 6, "d", a, old, between)
	require.Equal(t, "a old b@2 c@4 x d@6", sightings(row.Images))
	require.Equal(t, "d@6", sightings(Newer(row, "x", onAmd64)))
	require.Equal(t, "b@2 c@4 d@6", sightings(Newer(row, "a", onAmd64)))
}

func TestABusyTagAlwaysHasAnImageThatIsOldEnough(t *testing.T) {
	const week = 7 * 24 * time.Hour
	stuck := Running{"a", atHour(0)} // a stack that is never refreshed keeps the row full
	var row *api.Tag
	for hour := 1; hour < 180*24; hour++ {
		row = checked(row, hour, fmt.Sprint(hour), stuck)
		require.LessOrEqual(t, len(row.Images), maxImages)
		isRipe := func(image *api.TagImage) bool {
			age := atHour(hour).Sub(image.SeenAt.AsTime())
			return age >= week && age <= 2*week
		}
		require.True(t, hour <= 7*24 || slices.ContainsFunc(row.Images, isRipe), hour)
	}
	require.Equal(t, "a 1@1", sightings(row.Images[:2]))
}

func TestEmulatedImagesAreCompared(t *testing.T) {
	row := checked(nil, 1, "b", Running{Digest: "a"})
	require.Equal(t, "b@1", sightings(Newer(row, "a", []string{"linux/arm64"})))
}
