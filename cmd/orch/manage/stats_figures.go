package manage

import (
	"fmt"
	"math"
	"strings"

	"orch/engine/api"
	"orch/internal/bytesize"
)

// How the figures of a history are written. NaN stands for an unknown value.

// graph draws one character for each value, from 0 to the highest, and a blank for each unknown one.
func graph(values []float64) string {
	levels := []rune("▁▂▃▄▅▆▇█")
	peak := 0.0
	for _, v := range values {
		if v > peak { // never true of NaN, unlike max
			peak = v
		}
	}
	var out strings.Builder
	for _, v := range values {
		switch {
		case math.IsNaN(v):
			out.WriteByte(' ')
		case v <= 0 || math.IsInf(peak, 1):
			out.WriteRune(levels[0])
		default:
			out.WriteRune(levels[int(math.Round(float64(len(levels)-1)*v/peak))])
		}
	}
	return out.String()
}

func cpusText(cpus float64) string {
	if math.IsNaN(cpus) {
		return "-"
	}
	return fmt.Sprintf("%.2f", cpus)
}

func bytesText(bytes float64) string {
	if math.IsNaN(bytes) {
		return "-"
	}
	return bytesize.Short(bytes)
}

// numberText never rounds to 0, so that a few failures in a month don't look like none.
func numberText(n float64) string {
	switch {
	case math.IsNaN(n):
		return "-"
	case n == 0 || n >= 10:
		return fmt.Sprintf("%.0f", n)
	case n < 0.01:
		return "<0.01"
	}
	return fmt.Sprintf("%.2g", n)
}

func secondsText(seconds float64) string {
	switch {
	case math.IsNaN(seconds):
		return "-"
	case seconds < 1:
		return numberText(1000*seconds) + "ms"
	}
	return numberText(seconds) + "s"
}

// failedText returns the share of the requests that have failed. p may be nil.
func failedText(p *api.ServicePoint) string {
	if p.GetRequests() == 0 {
		return "-"
	}
	return numberText(100*float64(p.Failures)/float64(p.Requests)) + "%"
}
