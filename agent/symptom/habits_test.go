package symptom

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// afterResponses returns the symptoms after one sample for each character: a page was served (.), was slow (s), was
// missing (4) or has redirected (3), or there was no request (_).
func afterResponses(responses string, perSample uint64) []*api.Symptom {
	var w Watch
	now := time.Unix(1e9, 0)
	total := &api.ServiceTraffic{Service: "s/web", Version: "v1", Latency: make([]uint64, api.LatencyBuckets)}
	var found []*api.Symptom
	for _, c := range "_" + responses {
		total = proto.CloneOf(total)
		latency := 10 * time.Millisecond
		switch c {
		case 's':
			latency = 2 * time.Second
		case '3':
			total.Redirected += perSample
			total.LastUnservedStatus = 301
		case '4':
			total.Rejected += perSample
			total.LastUnservedStatus = 404
		}
		if c != '_' {
			total.Requests += perSample
			total.Latency[api.LatencyBucket(latency)] += perSample
		}
		now = now.Add(Interval)
		found = w.Next(Sample{Traffic: &api.TotalsResponse{Services: []*api.ServiceTraffic{total}}}, now)
	}
	return found
}

func TestABrokenHabit(t *testing.T) {
	times := strings.Repeat
	healthy := times("...4.3...s", 3)
	const day = int(newHabitTime / Interval)
	for _, c := range []struct{ name, responses, want string }{
		{"missing pages", healthy + times("4", 10), "got a client error (most recently status 404), compared with 10%"},
		{"a redirect loop", healthy + times("3", 10), "were redirected (most recently status 301)"},
		{"slow", healthy + "." + times("s", 10), "took over a second"},
		{"once more", healthy + times("4", 90) + "..." + times("4", 10), "got a client error"},
		{"repaired", healthy + times("4", 90) + "...", ""},
		{"its clients have left", healthy + times("4", 10) + times("_", 61), ""},
		{"a short burst", healthy + times("4", 7), ""},
		{"a service that only redirects", times("3", 90), ""},
		{"a service that is often slow", times("s.", 20) + times("s", 20), ""},
		{"a new habit", healthy + times("3", day+10), ""},
	} {
		for _, perSample := range []uint64{1, 50} {
			found := afterResponses(c.responses, perSample)
			if c.want == "" {
				require.Empty(t, found, c.name)
				continue
			}
			require.Len(t, found, 1, c.name)
			require.Contains(t, found[0].Text, c.want, c.name)
		}
	}
	require.Len(t, afterResponses(healthy+times("4", 20)+".44", 1), 1, "an uptime monitor is still served")
}
