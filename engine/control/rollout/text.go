package rollout

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state/phrase"
	"orch/internal/span"
)

// Label returns an op in a few words: "replace web.1 web.2, start-first".
func Label(op *api.Op) string { return op.Kind + afterKind(op, span.Format) }

// Text is Label with durations in Go's form: "pause 1m0s". It must not change, as users' tests compare it (op.text),
// and traces have it as the name of a span.
func Text(op *api.Op) string { return op.Kind + afterKind(op, time.Duration.String) }

// Details returns what Label says about an op besides its kind: "web.1 web.2, start-first".
func Details(op *api.Op) string { return strings.TrimLeft(afterKind(op, span.Format), ",: ") }

var resultDuration = regexp.MustCompile(`(no (signal "[^"]*"|answer) within|(requests|version) in) (\d+h)?\d+m0s`)

// Readable shortens the durations in the result of an op, or in a reason that quotes one. Results have them in Go's
// form, which strategies and their tests may rely on.
func Readable(result string) string { return resultDuration.ReplaceAllStringFunc(result, span.Shorten) }

func afterKind(op *api.Op, format func(time.Duration) string) string {
	var out strings.Builder
	words := func(more ...string) {
		for _, w := range more {
			if w != "" {
				out.WriteString(" " + w)
			}
		}
	}
	switch op.Kind {
	case api.OpBegin:
		words(op.Text)
		return out.String()
	case api.OpSurge:
		words(op.Group, fmt.Sprint(op.Count))
		return out.String()
	case api.OpTraffic:
		words(fmt.Sprintf("%d%% to the new version", op.Count))
		if op.Mirror > 0 {
			fmt.Fprintf(&out, ", %d%% mirrored", op.Mirror)
			if len(op.Methods) > 0 {
				fmt.Fprintf(&out, " (%s)", strings.Join(op.Methods, " "))
			}
		}
		return out.String()
	case api.OpAdopt, api.OpDrop:
		words(op.Group)
		return out.String()
	case api.OpWaitHealthy:
		if op.Group != "" {
			words(op.Group)
		} else {
			words(shorts(op.Slots)...)
		}
		if d := op.Duration.AsDuration(); d > 0 {
			words("for", format(d))
		}
		words(duringText(op))
		if op.Timeout != nil {
			words("within", format(op.Timeout.AsDuration()))
		}
		return out.String()
	case api.OpPause:
		words(format(op.Duration.AsDuration()), duringText(op))
	case api.OpCheck, api.OpAnalyze:
		words(ProbeText(op.Probe))
		if op.Kind == api.OpAnalyze {
			words(fmt.Sprintf("%d times, %s apart", op.Count, format(op.Interval.AsDuration())))
		}
	case api.OpSnapshot:
		if words(op.Text); op.Order == api.OrderStopFirst {
			out.WriteString(", finished once the old task has stopped")
		}
	case api.OpFail:
		words(op.Policy)
		if reason := phrase.Reason(op); reason != "" {
			out.WriteString(": " + reason)
		}
		return out.String()
	default:
		words(shorts(op.Slots)...)
		if op.Order != "" {
			out.WriteString(", " + op.Order)
		}
		words(op.Text)
	}
	return out.String()
}

// duringText returns the hours in which an op's duration counts, as the end of a sentence, or "".
func duringText(op *api.Op) string {
	if op.During == "" {
		return ""
	}
	return "during " + op.During
}

// Short returns a slot's id without its stack: "web.1".
func Short(id string) string {
	stack, name := spec.SplitServiceID(id)
	return cmp.Or(name, stack)
}

func shorts(ids []string) []string {
	all := make([]string, len(ids))
	for i, id := range ids {
		all[i] = Short(id)
	}
	return all
}

// SignalCommand returns the command with which an operator sends a signal.
func SignalCommand(service, signal string) string {
	switch signal {
	case api.SignalPromote, api.SignalPause, api.SignalResume, api.SignalAbort, api.SignalRetry:
		return "orch rollout " + signal + " " + service
	default:
		return "orch rollout signal " + service + " " + signal
	}
}

// ProbeText returns a probe in a few words.
func ProbeText(p *api.Probe) string {
	bound := ""
	if p != nil && p.Below != nil {
		bound += fmt.Sprintf(" < %g", p.GetBelow())
	}
	if p != nil && p.Above != nil {
		bound += fmt.Sprintf(" > %g", p.GetAbove())
	}
	switch p.GetType() {
	case api.ProbeHTTP:
		return api.ResolveUrls(p.Url, func(u api.Url) string {
			return fmt.Sprintf("%s://%s:%d", u.Scheme, u.Service, u.Port)
		})
	case api.ProbeMetric, api.ProbeInflux, api.ProbeTraffic:
		return p.Query + bound
	case api.ProbeCompare:
		return strings.Join(slices.Sorted(maps.Keys(p.Margins)), " and ") + " against the old version"
	default:
		return strings.Join(p.GetCommand(), " ")
	}
}
