package chart

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/cmd/internal/load"
)

var noon = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

func minute(n int) time.Time { return noon.Add(time.Duration(n) * time.Minute) }

func labels(ticks []Tick) (all []string) {
	for _, t := range ticks {
		all = append(all, t.Label)
	}
	return all
}

func TestDraw(t *testing.T) {
	c := Draw(Spec{
		From: noon, To: minute(60),
		Series: []Series{{Name: "idle"}, {Name: "new", Samples: []load.Sample{
			{At: minute(-1), Value: 900}, {At: minute(0), Value: 0}, {At: minute(15), Value: 30},
			{At: minute(30), Value: math.NaN()}, {At: minute(60), Value: 20},
		}}},
		Marks: []Mark{{At: minute(-5), Label: "1"}, {At: minute(6), Label: "2"}, {At: minute(7), Label: "3"}},
	})
	require.Equal(t, []Line{
		{Name: "new", Path: "M0.0 100.0h0L25.0 25.0M100.0 50.0h0", Peak: "30/s"},
	}, c.Lines)
	require.Equal(t, []string{"0/s", "20/s", "40/s"}, labels(c.Values))
	require.Equal(t, []string{"12:15", "12:30", "12:45"}, labels(c.Times))
	require.Equal(t, []Tick{{At: "10.0%"}, {At: "11.7%", Label: "3"}}, c.Marks)
}

func TestANarrowChartHasFewerTimes(t *testing.T) {
	require.Equal(t, []string{"12:30"}, labels(Draw(Spec{From: noon, To: minute(60), IsNarrow: true}).Times))
}

func TestAnEmptySpanHasNoLines(t *testing.T) {
	series := []Series{{Samples: []load.Sample{{At: noon, Value: 1}}}}
	require.Empty(t, Draw(Spec{From: noon, To: noon, Series: series}).Lines)
}

func TestAxesEndAtRoundValues(t *testing.T) {
	for _, c := range []struct {
		unit Unit
		peak float64
		want string
	}{
		{PerSecond, 0, "1/s"}, {PerSecond, 6100, "10000/s"}, {Percent, 100, "100%"}, {Percent, 2.1, "4%"},
		{Seconds, 0.043, "60 ms"}, {Seconds, 1.2, "2 s"}, {CPUs, 0.0001, "2%"}, {CPUs, 1.5, "200%"},
		{Bytes, 300 << 20, "512 MiB"},
	} {
		require.Equal(t, c.want, c.unit.Format(c.unit.top(c.peak)), "%+v", c)
	}
}

func TestACountHasStepsAndItsOwnAxis(t *testing.T) {
	c := Draw(Spec{
		From: noon, To: minute(60), Unit: Number,
		Series: []Series{{Samples: []load.Sample{{At: minute(0), Value: 3.5e6}}}},
		Count: Series{IsStepped: true, Samples: []load.Sample{
			{At: minute(0), Value: 0}, {At: minute(30), Value: 1}, {At: minute(60), Value: 1},
		}},
	})
	require.Equal(t, []string{"0", "2e6", "4e6"}, labels(c.Values))
	require.Equal(t, []string{"0", "1", "2"}, labels(c.Counts))
	require.Equal(t, "M0.0 100.0h0H50.0V50.0H100.0V50.0", c.Lines[1].Path)
}

func TestLongRangesHaveDates(t *testing.T) {
	c := Draw(Spec{From: noon, To: noon.AddDate(0, 0, 7)})
	require.Equal(t, []string{"Jan 2", "Jan 4", "Jan 6", "Jan 8"}, labels(c.Times))
}

func TestLimits(t *testing.T) {
	samples := func(first, second float64) []load.Sample {
		return []load.Sample{{At: minute(0), Value: first}, {At: minute(60), Value: second}}
	}
	none := math.NaN()
	// The peak is 30, for which the axis ends at 40.
	for name, c := range map[string]struct {
		limit     []load.Sample
		top       string
		key, path string
	}{
		"unknown":   {samples(none, none), "40", "", ""},
		"near":      {samples(60, 60), "60", "limit 60", "M0.0 0.0h0H100.0V0.0"},
		"far":       {samples(500, 500), "40", "limit 500, above the chart", ""},
		"lowered":   {samples(500, 20), "40", "limit 20", "M100.0 50.0h0"},
		"raised":    {samples(40, 500), "40", "limit 500, above the chart", "M0.0 0.0h0"},
		"removed":   {samples(40, none), "40", "earlier limit 40", "M0.0 0.0h0"},
		"set later": {samples(none, 40), "40", "limit 40", "M100.0 0.0h0"},
	} {
		drawn := Draw(Spec{
			Unit: Number, From: noon, To: minute(60),
			Series: []Series{{Samples: samples(30, 10)}}, Limit: Limit{Name: "limit", Samples: c.limit},
		})
		require.Equal(t, Line{Name: c.key, Path: c.path}, drawn.Limit, name)
		require.Equal(t, c.top, drawn.Values[2].Label, name)
	}
}
