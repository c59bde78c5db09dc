package symptom

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

// phase is a time in which requests fail and are slow with constant probabilities.
type phase struct {
	length       time.Duration
	failed, slow float64
}

// kindsDuring returns the kinds of the symptoms at the end of some phases, and of all that were ever reported.
func kindsDuring(seed uint64, perSample int, phases ...phase) (atEnd []string, ever map[string]bool) {
	var w Watch
	random := rand.New(rand.NewPCG(seed, 0))
	now := time.Unix(1e9, 0)
	total := &api.ServiceTraffic{Service: "s/web", Version: "v1", Latency: make([]uint64, api.LatencyBuckets)}
	ever = map[string]bool{}
	for _, p := range phases {
		for range p.length / Interval {
			total = proto.CloneOf(total)
			for range perSample {
				total.Requests++
				if random.Float64() < p.failed {
					total.Failures++
					total.Failed++
				}
				latency := 10 * time.Millisecond
				if random.Float64() < p.slow {
					latency = 2 * time.Second
				}
				total.Latency[api.LatencyBucket(latency)]++
			}
			now = now.Add(Interval)
			atEnd = nil
			sample := Sample{Traffic: &api.TotalsResponse{Services: []*api.ServiceTraffic{total}}}
			for _, s := range w.Next(sample, now) {
				atEnd = append(atEnd, s.Kind)
				ever[s.Kind] = true
			}
		}
	}
	return atEnd, ever
}

func TestAFaultThatHitsSomeRequestsIsNoted(t *testing.T) {
	healthy := phase{length: 10 * time.Minute, failed: 0.005, slow: 0.02}
	writesFail := phase{length: time.Minute, failed: 0.5}
	repaired := phase{length: 20 * time.Second}
	unreliable := []string{api.SymptomRequestsUnreliable}
	for name, c := range map[string]struct {
		phases []phase
		want   []string
	}{
		"writes fail":       {[]phase{healthy, writesFail}, unreliable},
		"for an hour":       {[]phase{healthy, {length: time.Hour, failed: 0.5}}, unreliable},
		"repaired":          {[]phase{healthy, writesFail, repaired}, nil},
		"once more":         {[]phase{healthy, {length: time.Hour, failed: 0.5}, repaired, writesFail}, unreliable},
		"a database stalls": {[]phase{healthy, {length: time.Minute, slow: 0.5}}, []string{api.SymptomRequestsSlow}},
		"a new habit":       {[]phase{healthy, {length: 25 * time.Hour, failed: 0.5}}, nil},
	} {
		for _, perSample := range []int{10, 100} {
			found, _ := kindsDuring(1, perSample, c.phases...)
			require.Equal(t, c.want, found, "%s, with %d requests in a sample", name, perSample)
		}
	}
}

func TestUsualSharesAndShortFaultsAreNotNoted(t *testing.T) {
	flawless := phase{length: time.Hour}
	healthy := phase{length: time.Hour, failed: 0.005, slow: 0.02}
	for name, phases := range map[string][]phase{
		"healthy":              {healthy, healthy},
		"it has always failed": {{length: 2 * time.Hour, failed: 0.3, slow: 0.4}},
		"a restart":            {flawless, {length: 20 * time.Second, failed: 1, slow: 1}, flawless},
		"slightly worse":       {healthy, {length: time.Hour, failed: 0.02, slow: 0.08}},
	} {
		for seed := range uint64(10) {
			for _, perSample := range []int{1, 10, 100} {
				_, ever := kindsDuring(seed, perSample, phases...)
				require.Empty(t, ever, "%s, with seed %d and %d requests in a sample", name, seed, perSample)
			}
		}
	}
}

// A node reports a task's outage for minutes after that task was replaced, and the engines then ignore it.
func TestOnlyAnOutageThatGoesOnHidesAShareOfFailures(t *testing.T) {
	for sinceLastFailure, wantsNote := range map[time.Duration]bool{time.Second: false, 2 * time.Minute: true} {
		w := Watch{habits: map[string]*habits{"s/web": {failed: share{usual: portion{0, 1000}}}}}
		w.last.Traffic = &api.TotalsResponse{}
		halfFailed := &api.ServiceTraffic{Service: "s/web", Version: "v1", Requests: 20, Failures: 10, Failed: 10}
		now := time.Unix(1e9, 0)
		for range windowSamples {
			now = now.Add(Interval)
			w.outages = []*api.Symptom{{Service: "s/web", LastFailureAt: timestamppb.New(now.Add(-sinceLastFailure))}}
			w.followHabits(Sample{Traffic: &api.TotalsResponse{Services: []*api.ServiceTraffic{halfFailed}}}, now)
		}
		require.Equal(t, wantsNote, w.habits["s/web"].failed.hasRisen(), sinceLastFailure)
	}
}
