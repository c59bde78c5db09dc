package scale_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/control/scale"
	"orch/internal/testseed"
)

func randomDriver(r *rand.Rand) *driver {
	d := newDriver()
	a := d.at.Spec
	a.Min = r.Int32N(3)
	a.Max = max(a.Min, 1) + r.Int32N(10)
	a.DownAfter = durationpb.New(time.Duration(r.IntN(60)) * time.Second)
	a.SleepAfter = durationpb.New(time.Duration(r.IntN(60)) * time.Second)
	d.at.Count, d.at.GetsRequests = a.Max, r.IntN(2) == 0
	return d
}

// disturb changes one thing, or nothing.
func disturb(d *driver, r *rand.Rand) {
	is := r.IntN(5) == 0
	text := map[bool]string{true: "because"}[is]
	switch r.IntN(30) {
	case 0:
		d.at.WhyNotDown = text
	case 1:
		d.at.WhyNotUp = text
	case 2:
		d.reading.SilentNode = text
	case 3:
		d.at.IsPinned = is
	case 4:
		d.isSlow = is
	case 5:
		d.unready = map[bool]int32{true: 1}[is]
	case 6:
		d.reading.Requests = float64(r.IntN(2))
	case 7:
		d.at.Count = max(d.at.Count, 1) // a request wakes it
	case 8, 9, 10:
		d.wish = scale.Wish{Count: max(r.Int32N(18)-3, 0), Failed: is}
	}
}

func TestNoPolicyBreaksTheRules(t *testing.T) {
	type past struct {
		at   time.Time
		wish int32
	}
	seen := map[string]int{}
	r := testseed.Rand(t)
	for n := range 300 {
		d := randomDriver(r)
		a, elected := d.at.Spec, epoch
		var wishes []past
		var usedAt time.Time
		for range 1000 {
			if disturb(d, r); r.IntN(300) == 0 {
				d.Scaler, elected = scale.Scaler{}, d.now
			}
			at, now := d.at, d.now
			if at.Count == 0 {
				wishes = nil
			} else if !d.isSlow && !d.wish.Failed {
				wishes = append(wishes, past{now, min(d.wish.Count, a.Max)})
			}
			if d.reading.Requests > 0 {
				usedAt = now
			}
			d.round()
			c := d.last.Scale.GetChange()
			if c == nil {
				continue
			}
			check := func(ok bool, what string) { require.True(t, ok, "case %d, %s: %s: %v", n, now, what, c) }
			check(c.From == at.Count && c.To != c.From && c.To >= a.Min && c.To <= a.Max, "out of bounds")
			check(!at.IsPinned, "it is pinned")
			check(c.Kind == api.ScaleSleep || !d.wish.Failed, "the policy has failed")
			if c.To > c.From {
				seen["up"]++
				check(at.WhyNotUp == "", "up while held")
				continue
			}
			seen[c.Kind]++
			check(at.WhyNotDown == "" && d.reading.SilentNode == "" && now.Sub(elected) >= 10*time.Second,
				"down while held")
			check(c.To > 0 || d.unready == 0, "it hides a fault")
			if c.Kind == api.ScaleSleep {
				check(now.After(usedAt) && now.Sub(usedAt) >= a.SleepAfter.AsDuration(), "it is in use")
				continue
			}
			for _, w := range wishes {
				isRecent := now.Sub(w.at) <= a.DownAfter.AsDuration()
				check(!isRecent || c.To >= w.wish, "below a recent wish")
			}
		}
	}
	for _, kind := range []string{"up", api.ScalePolicy, api.ScaleSleep} {
		require.Greater(t, seen[kind], 100, kind)
	}
}

// Once the count has followed a constant wish, no rollout, election, silent node or failure changes it.
func TestAConstantLoadChangesNothing(t *testing.T) {
	r := testseed.Rand(t)
	for n := range 100 {
		d := randomDriver(r)
		count := 1 + r.Int32N(12)
		d.wish.Count, d.reading.Requests = count, 1
		d.until(100)
		require.Equal(t, min(max(count, d.at.Spec.Min), d.at.Spec.Max), d.at.Count, "case %d", n)
		for range 1000 {
			if disturb(d, r); r.IntN(100) == 0 {
				d.Scaler = scale.Scaler{}
			}
			d.wish.Count, d.reading.Requests = count, 1
			d.round()
			require.Nil(t, d.last.Scale, "case %d", n)
		}
	}
}
