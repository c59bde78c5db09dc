package chart

import (
	"math"
	"strconv"
	"strings"
)

// Unit is what the values of a chart measure.
type Unit int

// The units. A value of CPUs is the number in use: 0.5 is half of one.
const (
	PerSecond Unit = iota
	Percent
	Seconds
	Bytes
	CPUs
	Number
)

// Format returns a value with its unit. Small values have up to two decimals. CPUs are percentages of one CPU.
func (u Unit) Format(v float64) string {
	switch {
	case u == Percent:
		return number(v) + "%"
	case u == CPUs:
		return number(100*v) + "%"
	case u == Number && math.Abs(v) >= 1e6:
		return strings.Replace(strconv.FormatFloat(v, 'g', 3, 64), "e+0", "e", 1)
	case u == Number:
		return number(v)
	case u == Bytes:
		return size(max(v, 0))
	case u == Seconds && v < 1:
		return number(1000*v) + " ms"
	case u == Seconds:
		return number(v) + " s"
	}
	return number(v) + "/s"
}

// size returns a number of bytes with a decimal only below 10 of its unit.
func size(bytes float64) string {
	units := []string{"B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"}
	for len(units) > 1 && math.Round(bytes) >= 1024 { // rounded, so that the result is never "1024 KiB"
		units = units[1:]
		bytes /= 1024
	}
	if bytes >= 10 {
		bytes = math.Round(bytes)
	}
	return strconv.FormatFloat(math.Round(bytes*10)/10, 'f', -1, 64) + " " + units[0]
}

func number(v float64) string {
	scale := 1.0
	switch {
	case v < 1:
		scale = 100
	case v < 100:
		scale = 10
	}
	return strconv.FormatFloat(math.Round(v*scale)/scale, 'f', -1, 64)
}

// top returns the round value at which an axis ends that has to show peak. Its half is round, too. It has a minimum,
// so that the noise of an idle service doesn't look like load.
func (u Unit) top(peak float64) float64 {
	least := [...]float64{PerSecond: 1, Percent: 1, Seconds: 0.002, Bytes: 2 << 20, CPUs: 0.02, Number: 0.02}
	peak = max(peak, least[u])
	if u == Bytes {
		return math.Exp2(math.Ceil(math.Log2(peak)))
	}
	decade := math.Pow(10, math.Floor(math.Log10(peak)))
	for _, factor := range []float64{1, 2, 4, 6} {
		if factor*decade >= peak {
			return factor * decade
		}
	}
	return 10 * decade
}
