package forecast

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/internal/testseed"
)

func flat(share float64) curve { return func(float64) float64 { return share } }

// growing begins at a share, and grows steadily from a day on.
func growing(share, from, perDay float64) curve {
	return func(day float64) float64 { return share + max(0, day-from)*perDay }
}

// ramp adds a share between two days.
func ramp(share, from, until float64) curve {
	return func(day float64) float64 { return share * min(1, max(0, day-from)/(until-from)) }
}

// sawtooth grows by a share during each period, and then falls back.
func sawtooth(share, period float64) curve {
	return func(day float64) float64 { return share * math.Mod(day, period) / period }
}

// eachDay has a share between two hours of each day.
func eachDay(share, from, until float64) curve {
	return func(day float64) float64 {
		if hour := math.Mod(day, 1) * hoursPerDay; hour >= from && hour < until {
			return share
		}
		return 0
	}
}

// eachNight adds a share at each midnight.
func eachNight(share float64) curve {
	return func(day float64) float64 { return share * math.Floor(day) }
}

// nightlyDump is written during 90 minutes and deleted an hour later. It begins up to two hours late.
func nightlyDump(share float64) curve {
	return func(day float64) float64 {
		begins := math.Floor(day) + (1+math.Mod(math.Floor(day)*0.7, 2))/hoursPerDay
		if day >= begins+2.5/hoursPerDay {
			return 0
		}
		return ramp(share, begins, begins+1.5/hoursPerDay)(day)
	}
}

// onWorkingDays grows from 9 to 17 on Monday to Friday.
func onWorkingDays(perDay float64) curve {
	return func(day float64) float64 {
		weekday := math.Mod(math.Floor(day), 7)
		worked := 5*math.Floor(day/7) + min(weekday, 5)
		if weekday < 5 {
			worked += ramp(1, 9, 17)(math.Mod(day, 1) * hoursPerDay)
		}
		return worked * perDay
	}
}

// warming approaches a share from a day on, as a cache does.
func warming(share, from, halfLife float64) curve {
	return func(day float64) float64 { return share * (1 - math.Exp2(-max(0, day-from)/halfLife)) }
}

// releases adds an image eight times a day, which is removed after a week. They stop on a day.
func releases(share, until float64) curve {
	return func(day float64) float64 {
		count := func(day float64) float64 { return math.Floor(8 * min(max(day, 0), until)) }
		return share * (count(day) - count(day-7))
	}
}

func sum(all ...curve) curve {
	return func(day float64) (share float64) {
		for _, c := range all {
			share += c(day)
		}
		return share
	}
}

func atMost(share float64, c curve) curve {
	return func(day float64) float64 { return min(share, c(day)) }
}

var healthyShapes = map[string]load{
	"a disk that stays at 88%":         {disk: flat(0.88), noise: 0.01},
	"a nightly dump":                   {disk: sum(flat(0.5), nightlyDump(0.4)), noise: 0.002},
	"a nightly dump on a growing disk": {disk: sum(growing(0.3, 0, 0.005), nightlyDump(0.4))},
	"logs that are rotated daily": {
		disk: sum(flat(0.5), sawtooth(0.4, 1)), inodes: sum(flat(0.5), sawtooth(0.4, 1)),
	},
	"a week of kept dumps": {disk: sum(flat(0.2), atMost(0.35, eachNight(0.05)))},
	"a new node": {
		disk:   sum(flat(0.05), ramp(0.2, 0, 0.02), ramp(0.5, 0.1, 0.3)),
		memory: sum(flat(0.1), warming(0.7, 0, 0.2)), cpu: atMost(1, sum(flat(1), ramp(-0.9, 0.1, 0.12))),
	},
	"an import":                   {disk: sum(flat(0.3), ramp(0.2, 10, 10.25)), noise: 0.002},
	"a cache that warms up":       {disk: sum(flat(0.2), warming(0.7, 5, 1.5)), noise: 0.001},
	"a cache that fills in a day": {disk: sum(flat(0.3), ramp(0.5, 3, 3.8))},
	"a heap that warms up": {
		memory: sum(flat(0.2), warming(0.65, 0, 1)), anonymous: sum(flat(0.3), warming(0.6, 0, 1)), noise: 0.005,
	},
	"a heap that is collected": {anonymous: sum(flat(0.5), sawtooth(0.45, 0.13))},
	"a leak that daily releases end": {
		memory: sum(flat(0.4), sawtooth(0.4, 1)), anonymous: sum(flat(0.4), sawtooth(0.5, 1)),
	},
	"full memory without pressure":   {memory: flat(0.96), pressure: flat(0.01), noise: 0.01},
	"a task that waits at its limit": {memory: flat(0.4), pressure: flat(0.3)},
	"images up to the cleaner's limit": {
		disk: atMost(0.8, sum(flat(0.3), releases(0.012, days))), unusedImages: atMost(0.5, releases(0.012, days)),
	},
	"images that share their layers": {
		disk: sum(flat(0.65), releases(0.001, 12)), unusedImages: releases(0.01, 12),
	},
	"busy days":     {cpu: sum(flat(0.1), eachDay(0.7, 8, 20)), memory: sum(flat(0.5), eachDay(0.4, 8, 20))},
	"a nightly job": {cpu: sum(flat(0.1), eachDay(0.9, 1, 4))},
	"a node that was off": {
		disk: sum(flat(0.6), ramp(0.25, 12, 12.01)), isDown: func(day float64) bool { return day > 9 && day < 12 },
	},
}

func TestShapesThatAreHealthy(t *testing.T) {
	for name, l := range healthyShapes {
		t.Run(name, func(t *testing.T) {
			s := simulate(l, testseed.Rand(t))
			require.EqualValues(t, days, s.end)
			for _, a := range s.alarms() {
				t.Errorf("on day %.1f: %v", a.began, a.Shortage)
			}
		})
	}
}

// Its first week is a disk that fills, as far as anyone can know.
func TestAWeeklyCycleIsLearned(t *testing.T) {
	l := load{disk: sum(flat(0.3), sawtooth(0.55, 7)), anonymous: sum(flat(0.3), sawtooth(0.6, 7))}
	for _, a := range simulate(l, testseed.Rand(t)).alarms() {
		require.Less(t, a.began, 7.0)
		require.InDelta(t, 7, a.ended, 0.1)
	}
}

var failingShapes = map[string]struct {
	load
	resource string
}{
	"a disk that fills slowly":   {load{disk: growing(0.88, 0, 0.0045), noise: 0.003}, api.ResourceDisk},
	"a disk that fills in weeks": {load{disk: growing(0.3, 0, 0.03), noise: 0.01}, api.ResourceDisk},
	"a disk that begins to fill": {load{disk: growing(0.4, 15, 0.12)}, api.ResourceDisk},
	"a new node's disk":          {load{disk: growing(0.1, 0, 0.16)}, api.ResourceDisk},
	"growth on working days":     {load{disk: sum(flat(0.4), onWorkingDays(0.035)), noise: 0.002}, api.ResourceDisk},
	"growth under nightly dumps": {load{disk: sum(growing(0.2, 0, 0.02), nightlyDump(0.35))}, api.ResourceDisk},
	"dumps that nobody deletes":  {load{disk: sum(flat(0.2), eachNight(0.04))}, api.ResourceDisk},
	"a weekly rotation that stops": {
		load{disk: sum(growing(0.1, 0, 0.05), ramp(-0.35, 6.999, 7))}, api.ResourceDisk,
	},
	"growth beside images": {
		load{
			disk: func(day float64) float64 {
				data := growing(0.3, 0, 0.03)(day)
				return max(data, min(0.8, data+releases(0.005, days)(day)))
			},
			unusedImages: func(day float64) float64 {
				return max(0, min(releases(0.005, days)(day), 0.8-growing(0.3, 0, 0.03)(day)))
			},
		}, api.ResourceDisk,
	},
	"sessions that use up the inodes": {load{inodes: growing(0.2, 3, 0.05)}, api.ResourceInodes},
	"a leak without a limit": {
		load{memory: sum(growing(0.3, 10, 0.05), eachDay(0.1, 8, 20)), noise: 0.02}, api.ResourceMemory,
	},
	"a leak with a limit": {
		load{anonymous: sum(growing(0.2, 4, 0.04), sawtooth(0.1, 0.02)), noise: 0.01}, api.ResourceMemory,
	},
}

func TestShapesThatRunOut(t *testing.T) {
	for name, shape := range failingShapes {
		t.Run(name, func(t *testing.T) {
			s := simulate(shape.load, testseed.Rand(t))
			a := requireOneEarlyAlarm(t, s)
			require.Equal(t, shape.resource, a.Resource)
			predicted := a.EndsAt.AsTime().Sub(monday).Hours() / hoursPerDay
			t.Logf("reported %.1f days ahead, as %.1f", s.end-a.began, predicted-a.began)
			if a.Service == "" {
				require.Equal(t, service, a.Consumers[0].Service)
				require.Positive(t, a.Consumers[0].Growth)
			}
		})
	}
}

func requireOneEarlyAlarm(t *testing.T, s *simulation) *alarm {
	t.Helper()
	require.Less(t, s.end, float64(days))
	all := s.alarms()
	require.Len(t, all, 1)
	require.GreaterOrEqual(t, s.end-all[0].began, 3.0)
	require.Zero(t, all[0].ended)
	return all[0]
}

// Growth is found whenever it begins, whatever its speed, and under a daily cycle.
func TestSteadyGrowthIsReportedOnce(t *testing.T) {
	random := testseed.Rand(t)
	for range 10 {
		from := 12 * random.Float64()
		lasts := 5.5 + 12*random.Float64()
		share := 0.1 + 0.4*random.Float64()
		dump := 0.2 * random.Float64()
		l := load{disk: sum(growing(share, from, (1-share-dump)/lasts), nightlyDump(dump)), noise: 0.005}
		t.Run(fmt.Sprintf("from day %.1f for %.1f days", from, lasts), func(t *testing.T) {
			requireOneEarlyAlarm(t, simulate(l, random))
		})
	}
}

func TestADiskThatFillsInHours(t *testing.T) {
	s := simulate(load{disk: sum(growing(0.3, 10.5, 1.5), nightlyDump(0.2))}, testseed.Rand(t))
	all := s.alarms()
	require.Len(t, all, 1)
	require.Greater(t, (s.end-all[0].began)*hoursPerDay, 4.0)
	require.WithinDuration(t, monday.Add(time.Duration(s.end*24*float64(time.Hour))), all[0].EndsAt.AsTime(), time.Hour)
}

func TestAForecastEndsOnceRoomIsMade(t *testing.T) {
	cleaned := func(day float64) float64 {
		if day >= 20 {
			return 0.5
		}
		return growing(0.3, 0, 0.03)(day)
	}
	random := testseed.Rand(t)
	loads := map[string]load{"disk": {disk: cleaned}, "host": {memory: cleaned}, "task": {anonymous: cleaned}}
	for name, l := range loads {
		all := simulate(l, random).alarms()
		require.Len(t, all, 1, name)
		require.InDelta(t, 20, all[0].ended, 0.05, name)
	}
}

// Compared with the hours of a dump three days ago, the disk seems to have shrunk.
func TestAForecastOutlastsADumpAtAnotherHour(t *testing.T) {
	g := gauge{total: 1, hourly: make(series, HourlySteps)}
	for hour := range g.hourly {
		g.hourly[hour] = growing(0.3, 0, 0.02)(float64(hour) / hoursPerDay)
	}
	now := len(g.hourly) - 1
	g.used = g.hourly[now]
	g.peaks = g.hourly
	for age := 1; age <= 3; age++ {
		g.hourly[now-3*hoursPerDay-age] += 0.15
	}
	reported := &api.Shortage{EndsAt: timestamppb.New(monday)}
	require.InDelta(t, 0.02, g.continuedTrend(reported).perDay, 0.001)
}

func TestAForecastEndsIfGrowthStops(t *testing.T) {
	all := simulate(load{disk: atMost(0.85, growing(0.3, 0, 0.03))}, testseed.Rand(t)).alarms()
	require.Len(t, all, 1)
	stopped := (0.85 - 0.3) / 0.03
	require.InDelta(t, stopped+1.5, all[0].ended, 1.5)
}

func TestALeakWithALimitIsNoShortageOfTheHost(t *testing.T) {
	l := load{anonymous: growing(0.5, 0, 0.03), memory: growing(0.45, 0, 0.03)}
	a := requireOneEarlyAlarm(t, simulate(l, testseed.Rand(t)))
	require.Equal(t, service, a.Service)
}

func TestLastingLoadIsReportedOnce(t *testing.T) {
	from := func(first float64, c curve) curve {
		return func(day float64) float64 { return ramp(1, first, first+0.001)(day) * c(day) }
	}
	random := testseed.Rand(t)
	for resource, l := range map[string]load{
		api.ResourceCPU: {cpu: sum(flat(0.3), from(10, eachDay(0.68, 9, 17)))},
		api.ResourceMemory: {
			memory: sum(flat(0.2), from(10, eachDay(0.75, 12, 12.5))), pressure: from(10, eachDay(0.3, 12, 12.5)),
		},
	} {
		all := simulate(l, random).alarms()
		require.Len(t, all, 1, resource)
		require.Equal(t, resource, all[0].Resource)
		require.InDelta(t, 10.55, all[0].began, 0.05)
		require.Zero(t, all[0].ended)
		require.Equal(t, service, all[0].Consumers[0].Service)
		require.Greater(t, all[0].Used, all[0].Total/3, "it describes the time of the load")
	}
}
