package forecast

import (
	"math"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/internal/span"
)

const (
	// horizon is how far a forecast looks ahead.
	horizon = 7 * span.Day
	// reportedHorizon replaces it for a shortage that has been reported. A weekend without growth leaves a third of
	// the rate that three working days have.
	reportedHorizon = 3 * horizon
	// runawayHorizon replaces it for growth that has only lasted for an hour.
	runawayHorizon = 6 * time.Hour
	// runawayHours is trend.hours of such growth.
	runawayHours = 2

	hoursPerDay, hoursPerWeek = 24, 7 * 24
)

// gauge is a resource whose use may grow until nothing is left.
type gauge struct {
	used, total float64 // now
	hourly      series
	peaks       series // of each hour
	recent      series // by api.HistoryInterval; nil: sudden growth isn't judged
	// atMost, if set, is another view of hourly. The use only grows as fast as both of them do.
	atMost series
}

// scale is a way to look for growth: each of the last `span` steps is compared with the one that is `lag` steps older.
// A cycle as long as the lag then cancels out, such as a nightly dump's. As the span is half as long again, so
// does a single jump, which only shows during one lag.
type scale struct {
	step      time.Duration
	lag, span int
}

var (
	daily   = scale{time.Hour, hoursPerDay, 36}
	weekly  = scale{time.Hour, hoursPerWeek, 240}
	runaway = scale{api.HistoryInterval, 3, 12}
)

// leastDailyGrowth is the share of a resource that has to go each day for the daily scale. Less than that can't be told
// from noise so soon, and leaves time for the weekly scale.
const leastDailyGrowth = 0.01

// trend is the growth of a gauge. The zero value is none.
type trend struct {
	perDay float64
	left   time.Duration // until nothing is left
	hours  int           // how far back to look for what has grown
}

func (t trend) exists() bool { return t.perDay > 0 }

// describe adds a trend to a shortage.
func (t trend) describe(s *api.Shortage, now time.Time) {
	if t.exists() {
		s.GrowthPerDay = uint64(t.perDay)
		s.EndsAt = timestamppb.New(now.Add(t.left))
		s.Sudden = t.hours == runawayHours
	}
}

// trend returns the growth that will use up the resource soon, if any. reported may be nil.
func (g gauge) trend(reported *api.Shortage) trend {
	if t := g.runawayTrend(); t.exists() {
		return t
	}
	if perDay := g.steadyGrowth(daily); perDay >= g.total*leastDailyGrowth && !g.repeatsLastWeek(perDay) {
		if t := g.within(horizon, perDay, g.room(), hoursPerDay); t.exists() {
			return t
		}
	}
	if perDay := g.steadyGrowth(weekly); g.isStillGrowing(perDay) {
		if t := g.within(horizon, perDay, g.room(), hoursPerWeek); t.exists() {
			return t
		}
	}
	return g.continuedTrend(reported)
}

// within returns the trend of some growth if that uses up the room within a time.
func (g gauge) within(limit time.Duration, perDay, room float64, hours int) trend {
	days := max(room, 0) / perDay
	if perDay > 0 && days <= limit.Hours()/hoursPerDay {
		return trend{perDay: perDay, left: time.Duration(days * float64(span.Day)), hours: hours}
	}
	return trend{}
}

// room returns what is left at the daily peak, because that is when the resource first runs out.
func (g gauge) room() float64 {
	peak := g.peaks.between(hoursPerDay, 1).highest()
	if peak > g.used {
		return g.total - peak
	}
	return g.total - g.used
}

// steadyGrowth returns the growth per day on an hourly scale, or 0.
func (g gauge) steadyGrowth(sc scale) float64 {
	perDay := sc.growth(g.hourly, g.used, g.room())
	if g.atMost != nil {
		perDay = min(perDay, sc.growth(g.atMost, math.Inf(1), g.room()))
	}
	return perDay
}

// growth returns by how much a series grows each day, or 0 unless it does so steadily. now is its present value.
func (sc scale) growth(s series, now, room float64) (perDay float64) {
	rises := s.rises(sc.lag, sc.span)
	// A sixth of the steps may be missing or out of line, as when a dump is made an hour later than the day before.
	sixth := sc.span / 6
	if len(rises.known()) < sc.span-sixth {
		return 0
	}
	if now < s.between(sc.lag+sixth, sixth).lowest() {
		return 0 // it has just been cleaned up, or restarted
	}
	usual := rises.median()
	low := rises.quantile(1.0 / 6)
	latest := rises.between(sixth, 1).median()
	isSteady := usual > 0 && low >= usual/2 && latest >= usual/2
	if !isSteady || sc.levelsOff(rises, room) {
		return 0
	}
	return usual * float64(span.Day) / float64(time.Duration(sc.lag)*sc.step)
}

// levelsOff reports whether growth slows down so fast that it may end before the room does, as a cache's does. It
// compares the latest sixth of the rises with each earlier one.
func (sc scale) levelsOff(rises series, room float64) bool {
	sixth := sc.span / 6
	latest := rises.between(sixth, 1).median()
	for age := sixth; age < sc.span; age += sixth {
		earlier := rises.between(age+sixth, age+1).median()
		if !(latest < earlier) { // it may be NaN
			continue
		}
		// If each rise is the same fraction of the one before, all that follow add up to a geometric series. Soon after
		// growth has begun, that sum comes out too high, so it has to exceed the room by far.
		fraction := math.Pow(latest/earlier, float64(sc.lag)/float64(age))
		if latest*fraction/(1-fraction) < 2*room {
			return true
		}
	}
	return false
}

// isStillGrowing reports whether the last three days had at least half of some growth. A comparison with the week
// before doesn't notice for days that it has stopped.
func (g gauge) isStillGrowing(perDay float64) bool {
	const days = 3 // they include a working day
	return g.hourly.rises(days*hoursPerDay, hoursPerDay).median() >= days*perDay/2
}

// repeatsLastWeek reports whether the use was as high a week ago. It has then come down since, as with logs that are
// rotated each Sunday.
func (g gauge) repeatsLastWeek(perDay float64) bool {
	sinceLastWeek := g.hourly.rises(hoursPerWeek, hoursPerDay).median()
	return math.Abs(sinceLastWeek) < perDay
}

// runawayTrend returns growth that began only hours ago, as when a program has started to log in a loop.
func (g gauge) runawayTrend() trend {
	if g.recent == nil {
		return trend{}
	}
	// A nightly dump grows just as fast, so the use has to be well above what earlier days have seen.
	earlier := g.peaks.between(hoursPerWeek+hoursPerDay, hoursPerDay/2)
	if len(earlier.known()) < hoursPerDay/2 {
		return trend{}
	}
	usualPeak := earlier.highest()
	if g.used < usualPeak+(g.total-usualPeak)/4 {
		return trend{}
	}
	room := g.total - g.used
	return g.within(runawayHorizon, runaway.growth(g.recent, g.used, room), room, runawayHours)
}

// continuedTrend returns the growth during the last three days of a resource whose end has been forecast. So the
// forecast outlasts a weekend without growth, but ends as soon as room is made.
func (g gauge) continuedTrend(reported *api.Shortage) trend {
	if reported.GetEndsAt() == nil {
		return trend{}
	}
	if reported.Sudden {
		return trend{} // what has stopped within hours says nothing about the next days
	}
	if g.used+g.total*leastDailyGrowth < g.hourly.between(hoursPerDay+6, 6).lowest() {
		return trend{} // it has fallen by more than noise
	}
	// A nightly dump that was made at another time spoils a few of the hours, which must stay a minority.
	const comparedHours = 9
	for days := 3; days > 0; days-- { // the history may be shorter, or have a gap
		hours := days * hoursPerDay
		if rise := g.hourly.rises(hours, comparedHours).median(); !math.IsNaN(rise) {
			return g.within(reportedHorizon, rise/float64(days), g.room(), hours)
		}
	}
	return trend{}
}
