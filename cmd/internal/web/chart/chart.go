// Package chart lays out line charts over time: it chooses the axes and computes the coordinates, which a template
// turns into SVG. It is pure.
//
// All positions are percentages of the plot, from its top left corner, so that a chart fills any width.
package chart

import (
	"fmt"
	"math"
	"strings"
	"time"

	"orch/cmd/internal/load"
)

// Spec says what a chart shows.
type Spec struct {
	Title    string
	Figure   Figure // zero: the page has the current value elsewhere
	Unit     Unit
	From, To time.Time // samples and marks outside are left out
	Series   []Series
	Count    Series // whole numbers, with their own axis on the right; optional
	Limit    Limit  // optional
	Marks    []Mark
	Shades   []Shade
	IsNarrow bool // it has room for three times instead of four
}

// Figure is the current value of a measure, with the time that it covers, such as "last minute".
type Figure struct{ Value, Window string }

// Series is the samples of one line, oldest first. A sample whose value is NaN interrupts the line.
type Series struct {
	Name      string
	Class     string // selects its color in the stylesheet
	Samples   []load.Sample
	IsStepped bool // each value holds until the next sample
}

// Mark is a labeled vertical line.
type Mark struct {
	At           time.Time
	Label, Title string
}

// Shade is a time within the chart whose samples are uncertain.
type Shade struct{ From, To time.Time }

// Band is a Shade that is laid out.
type Band struct{ At, Width string }

// Chart is a Spec that is laid out.
type Chart struct {
	Title  string
	Figure Figure
	Lines  []Line // only of the series that have samples
	Limit  Line   // zero: none is known; its path is empty if it is above the chart
	Values []Tick // of the vertical axis
	Counts []Tick // of the right axis, if there is one
	Times  []Tick
	Marks  []Tick
	Bands  []Band
}

// Line is a Series that is laid out.
type Line struct {
	Name, Class string
	Path        string // SVG path data in a box of 100 by 100
	Peak        string // with its unit
}

// Tick is a position on an axis. Its label is empty if there is no room for it.
type Tick struct {
	At           string // such as "12.5%"
	Label, Title string
}

// Draw lays out a chart. The vertical axis starts at 0.
func Draw(s Spec) Chart {
	c, peak := Chart{Title: s.Title, Figure: s.Figure}, 0.0
	if !s.To.After(s.From) {
		return c
	}
	for _, series := range s.Series {
		high, _ := s.extent(series)
		peak = max(peak, high)
	}
	top := s.Unit.top(max(peak, s.highestNearLimit(peak)))
	for _, series := range s.Series {
		if high, has := s.extent(series); has {
			c.Lines = append(c.Lines, Line{series.Name, series.Class, s.path(series, top), s.Unit.Format(high)})
		}
	}
	if len(c.Lines) > 0 {
		c.Limit = s.limitLine(top)
	}
	if high, has := s.extent(s.Count); has {
		top := Number.top(max(high, 2)) // so that its half is whole
		c.Lines = append(c.Lines, Line{s.Count.Name, s.Count.Class, s.path(s.Count, top), Number.Format(high)})
		c.Counts = Number.ticks(top)
	}
	c.Values = s.Unit.ticks(top)
	c.Times = s.times()
	c.Marks = s.marks()
	for _, shade := range s.Shades {
		c.Bands = append(c.Bands, Band{At: percent(s.x(shade.From)), Width: percent(s.x(shade.To) - s.x(shade.From))})
	}
	return c
}

// ticks returns the ticks of a vertical axis that ends at top.
func (u Unit) ticks(top float64) (all []Tick) {
	for _, share := range []float64{0, 0.5, 1} {
		all = append(all, Tick{At: percent(100 - 100*share), Label: u.Format(share * top)})
	}
	return all
}

func (s Spec) covers(t time.Time) bool { return !t.Before(s.From) && !t.After(s.To) }

func (s Spec) isDrawn(p load.Sample) bool {
	return s.covers(p.At) && !math.IsNaN(p.Value) && !math.IsInf(p.Value, 0)
}

func (s Spec) x(t time.Time) float64 { return 100 * float64(t.Sub(s.From)) / float64(s.To.Sub(s.From)) }

func percent(p float64) string { return fmt.Sprintf("%.1f%%", p) }

// extent returns the highest value that the chart shows of a series.
func (s Spec) extent(series Series) (peak float64, has bool) {
	for _, p := range series.Samples {
		if s.isDrawn(p) {
			peak, has = max(peak, p.Value), true
		}
	}
	return peak, has
}

func (s Spec) path(series Series, top float64) string {
	var out strings.Builder
	isOpen := false
	for _, p := range series.Samples {
		if !s.isDrawn(p) {
			isOpen = false
			continue
		}
		format := "L%.1f %.1f"
		if !isOpen {
			format = "M%.1f %.1fh0" // the round cap of an empty segment shows a lone sample as a dot
		} else if series.IsStepped {
			format = "H%.1fV%.1f"
		}
		fmt.Fprintf(&out, format, s.x(p.At), 100-100*max(p.Value, 0)/top)
		isOpen = true
	}
	return out.String()
}

// times returns up to four round times, in the location of From.
func (s Spec) times() (all []Tick) {
	span, step := s.To.Sub(s.From), 15*time.Second
	maxTicks := time.Duration(4)
	if s.IsNarrow {
		maxTicks = 3
	}
	if span > 2*day {
		return s.dates(int(maxTicks))
	}
	for _, minutes := range []float64{0.5, 1, 2, 5, 10, 15, 30, 60, 120, 240, 360} {
		if span > maxTicks*step {
			step = time.Duration(minutes * float64(time.Minute))
		}
	}
	for span > maxTicks*step {
		step *= 2
	}
	layout := "15:04"
	if step < time.Minute {
		layout = time.TimeOnly
	}
	for t := s.From.Truncate(step); t.Before(s.To); t = t.Add(step) {
		if x := s.x(t); x >= 4 && x <= 94 { // a label at the edge would be cut off
			all = append(all, Tick{At: percent(x), Label: t.Format(layout)})
		}
	}
	return all
}

const day = 24 * time.Hour

// dates returns up to maxTicks midnights, in the location of From.
func (s Spec) dates(maxTicks int) (all []Tick) {
	days := int(math.Ceil(float64(s.To.Sub(s.From)) / float64(day) / float64(maxTicks)))
	year, month, first := s.From.Date()
	start := time.Date(year, month, first+(days+1)/2, 0, 0, 0, 0, s.From.Location())
	for t := start; t.Before(s.To); t = t.AddDate(0, 0, days) {
		if x := s.x(t); x >= 4 && x <= 94 { // a label at the edge would be cut off
			all = append(all, Tick{At: percent(x), Label: t.Format("Jan 2")})
		}
	}
	return all
}

// marks returns the marks, which must be in order. Of labels that are close together, only the last is kept.
func (s Spec) marks() (all []Tick) {
	const roomPerCharacter = 2.5 // the percentage of the width that it needs
	labeled := -1                // the index of the last mark that has a label
	labeledAt := math.Inf(-1)
	for _, m := range s.Marks {
		if !s.covers(m.At) {
			continue
		}
		x := s.x(m.At)
		if m.Label != "" {
			if x-labeledAt < roomPerCharacter*float64(max(len(m.Label), 2)) {
				all[labeled].Label = ""
			}
			labeled = len(all)
			labeledAt = x
		}
		all = append(all, Tick{percent(x), m.Label, m.Title})
	}
	return all
}
