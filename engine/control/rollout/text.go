package rollout

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/internal/lazyregexp"
	"orch/internal/shellwords"
	"orch/internal/span"
)

// Label returns an op in a few words: "replace web.1 web.2, start-first".
func Label(op *api.Op) string { return op.Kind + wordsOf(op, span.Format, forward).label }

// Text is Label with durations in Go's form: "pause 1m0s". It must not change, as users' tests compare it (op.text),
// and traces have it as the name of a span.
func Text(op *api.Op) string { return op.Kind + wordsOf(op, time.Duration.String, forward).label }

// Details returns what Label says about an op besides its kind: "web.1 web.2, start-first".
func Details(op *api.Op) string {
	return strings.TrimLeft(wordsOf(op, span.Format, forward).label, ",: ")
}

// Sentence says what an op does, for an operator who doesn't know the ops. The note has the details, or is "".
func Sentence(op *api.Op, isRollback bool) (text, note string) {
	way := forward
	if isRollback {
		way = backward
	}
	w := wordsOf(op, span.Format, way)
	return w.sentence, w.note
}

// Call returns an op as a strategy would write it, without "r.".
func Call(op *api.Op) string {
	args := wordsOf(op, span.Format, forward).args
	if op.Timeout != nil {
		args += fmt.Sprintf(", timeout = %q", span.Format(op.Timeout.AsDuration()))
	}
	if op.During != "" {
		args += fmt.Sprintf(", during = %q", op.During)
	}
	return op.Kind + "(" + args + ")"
}

// resultDuration matches the durations in results that have a shorter form, as in "no answer within 1m0s".
var resultDuration = lazyregexp.New(`(no (signal "[^"]*"|answer) within|(requests|version) in) (\d+h)?\d+m0s`)

// Readable shortens the durations in the result of an op, or in a reason that quotes one. Results have them in Go's
// form, which strategies and their tests may rely on.
func Readable(result string) string { return resultDuration.ReplaceAllStringFunc(result, span.Shorten) }

// Short returns a slot's id without its stack: "web.1".
func Short(id string) string {
	stack, name := spec.SplitServiceID(id)
	return cmp.Or(name, stack) // an id without "/" is returned as it is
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
		return "orch rollout signal " + service + " " + shellwords.Quote(signal)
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
		return api.ReadableUrls(p.Url)
	case api.ProbeMetric, api.ProbeInflux, api.ProbeTraffic:
		return p.Query + bound
	case api.ProbeCount:
		return "the count of requests"
	case api.ProbeCompare:
		return strings.Join(slices.Sorted(maps.Keys(p.Margins)), " and ") + " against the old version"
	default:
		return strings.Join(p.GetCommand(), " ")
	}
}

// probeCall returns a probe as a strategy would write it.
func probeCall(p *api.Probe) string {
	var args []string
	for _, text := range []string{p.GetUrl(), p.GetDb(), p.GetQuery()} {
		if text != "" {
			args = append(args, strconv.Quote(api.ReadableUrls(text)))
		}
	}
	if len(p.GetCommand()) > 0 {
		args = append(args, fmt.Sprintf("%q", p.Command))
	}
	if p.GetStatus() != 0 && p.Status != 200 {
		args = append(args, fmt.Sprintf("status = %d", p.Status))
	}
	if p != nil && p.Below != nil {
		args = append(args, fmt.Sprintf("below = %v", *p.Below))
	}
	if p != nil && p.Above != nil {
		args = append(args, fmt.Sprintf("above = %v", *p.Above))
	}
	for _, metric := range slices.Sorted(maps.Keys(p.GetMargins())) {
		args = append(args, fmt.Sprintf("%s = %v", metric, p.Margins[metric]))
	}
	return "probe." + p.GetType() + "(" + strings.Join(args, ", ") + ")"
}
