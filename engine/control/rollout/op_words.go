package rollout

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/state/phrase"
	"orch/internal/prose"
	"orch/internal/span"
)

// opWords has all the ways to describe an op; text.go offers them to other packages. For a replacement of web.1, the
// label is " web.1, start-first", the sentence is "Replace web.1", the note is "Start new, stop old", and the args are
// `["web.1"], order = "start-first"`.
type opWords struct {
	label          string // follows the kind in Label and Text; users' tests compare it, so it must not change
	sentence, note string // for Sentence
	args           string // for Call, without timeout and during
}

// wording says whether an op is described as part of an update or of a rollback.
type wording int

const (
	forward wording = iota
	backward
)

// wordsOf is the one place that words each kind of op. format writes the durations in the label.
func wordsOf(op *api.Op, format func(time.Duration) string, way wording) (w opWords) {
	slots := shorts(op.Slots)
	w.label = defaultLabel(op, slots)
	w.sentence = op.Kind + w.label // for a kind from a newer engine
	switch op.Kind {
	case api.OpBegin:
		w.label = prefixed(" ", op.Text)
		// Clients hide the first op of a rollout that goes forward, so only a rollback needs a sentence.
		w.sentence = "Start the rollback"
	case api.OpReplace:
		return replacementWords(op, slots, way)
	case api.OpSurge:
		w.label = fmt.Sprintf(" %s %d", op.Group, op.Count)
		w.sentence = "Run " + counted(int(op.Count), "new task") + " beside the old ones"
		w.args = fmt.Sprintf("%q, %d", op.Group, op.Count)
	case api.OpAdopt:
		return adoptionWords(op)
	case api.OpDrop:
		w.label = " " + op.Group
		w.args = strconv.Quote(op.Group)
		w.sentence = "Stop the " + op.Group + " tasks"
	case api.OpWaitHealthy:
		return healthWords(op, slots, format)
	case api.OpPause:
		return pauseWords(op, format)
	case api.OpCheck:
		w.label = prefixed(" ", ProbeText(op.Probe))
		w.args = probeCall(op.Probe)
		w.sentence = "Check " + ProbeText(op.Probe)
	case api.OpAnalyze:
		return analysisWords(op, format)
	case api.OpWatch:
		return watchWords(op, format)
	case api.OpTraffic:
		return trafficWords(op)
	case api.OpWaitSignal:
		w.sentence = fmt.Sprintf("Wait for the signal %q", op.Text)
		w.args = strconv.Quote(op.Text)
		if op.Text == api.SignalPromote {
			w.sentence = "Wait for an operator to promote"
		}
	case api.OpRun:
		w.sentence = "Run the job " + op.Text
		w.args = strconv.Quote(op.Text)
	case api.OpEvent:
		w.sentence = "Record an event"
		w.note = op.Text
		w.args = strconv.Quote(op.Text)
	case api.OpHolders:
		return holdersWords(op, slots)
	case api.OpVisit:
		w.sentence = "Send a request to the " + op.Text + " version"
		w.args = strconv.Quote(op.Text)
	case api.OpRoom:
		w.sentence = "Measure the room for new tasks"
	case api.OpSnapshot:
		return snapshotWords(op)
	case api.OpSucceed:
		w.sentence = "Finish the rollout"
		if way == backward {
			w.sentence = "Finish the rollback"
		}
	case api.OpFail:
		return failWords(op)
	}
	return w
}

func defaultLabel(op *api.Op, slots []string) string {
	return prefixed(" ", strings.Join(slots, " ")) + prefixed(", ", op.Order) + prefixed(" ", op.Text)
}

func replacementWords(op *api.Op, slots []string, way wording) (w opWords) {
	w.label = defaultLabel(op, slots)
	verb := "Replace "
	from, to := "old", "new"
	if way == backward {
		verb = "Roll back "
		from, to = "new", "old"
	}
	w.sentence = verb + slotWords(slots)
	w.note = "Start " + to + ", stop " + from
	if op.Order == api.OrderStopFirst {
		w.note = "Stop " + from + ", start " + to
	}
	w.args = fmt.Sprintf("%s, order = %q", listLiteral(slots), op.Order)
	return w
}

func adoptionWords(op *api.Op) (w opWords) {
	w.label = " " + op.Group
	w.args = strconv.Quote(op.Group)
	w.sentence = "Keep " + groupWords(op)
	w.note = prefixed("Replacing ", prose.FirstFew(shorts(op.Removed)))
	// The surge consists of twins, which aren't kept: they only serve while the regular slots are replaced.
	if isTakeover(op) {
		w.sentence = "Replace " + prose.FirstFew(shorts(op.Slots))
		w.note = "The " + op.Group + " tasks serve meanwhile"
	}
	return w
}

func pauseWords(op *api.Op, format func(time.Duration) string) (w opWords) {
	duration := op.Duration.AsDuration()
	w.label = " " + format(duration) + duringText(op)
	w.args = strconv.Quote(span.Format(duration))
	w.sentence = "Wait for " + span.Format(duration)
	w.note = prefixed("During ", op.During)
	if duration == 0 && op.During != "" {
		w.sentence = "Wait for the time window " + op.During
		w.note = ""
	}
	return w
}

func analysisWords(op *api.Op, format func(time.Duration) string) (w opWords) {
	interval := op.Interval.AsDuration()
	w.label = fmt.Sprintf("%s %d times, %s apart", prefixed(" ", ProbeText(op.Probe)), op.Count, format(interval))
	w.sentence = "Watch " + ProbeText(op.Probe)
	w.note = counted(int(op.Count), "sample") + ", " + span.Format(interval) + " apart"
	w.args = fmt.Sprintf("%s, interval = %q, count = %d", probeCall(op.Probe), span.Format(interval), op.Count) +
		optionalArg("fail_limit", op.FailLimit)
	return w
}

func watchWords(op *api.Op, format func(time.Duration) string) (w opWords) {
	duration := op.Duration.AsDuration()
	w.label = " " + format(duration)
	w.sentence = "Watch the error rate for " + span.Format(duration)
	w.args = fmt.Sprintf("%q, error_rate = %v", span.Format(duration), op.Probe.GetMargins()[api.TrafficErrorRate])
	if op.Count > 0 { // the number of requests after which it may end early
		w.label += " or " + counted(int(op.Count), "request")
		w.sentence += ", or for " + counted(int(op.Count), "request")
		w.args += optionalArg("enough", op.Count)
	}
	return w
}

func holdersWords(op *api.Op, slots []string) (w opWords) {
	w.label = prefixed(" of ", op.Text) + prefixed(" ", strings.Join(slots, " "))
	w.sentence = "Find the tasks to replace last"
	w.note = prefixed("Found ", prose.FirstFew(slots))
	if op.Text != "" {
		w.sentence = "Find the tasks with the role " + op.Text
		w.args = strconv.Quote(op.Text)
	}
	return w
}

func snapshotWords(op *api.Op) (w opWords) {
	w.label = prefixed(" ", op.Text)
	w.sentence = "Take a snapshot of " + op.Text
	if op.Order == api.OrderStopFirst {
		w.label += ", finished once the old task has stopped"
		w.note = "It finishes once the old task has stopped"
	}
	return w
}

func healthWords(op *api.Op, slots []string, format func(time.Duration) string) opWords {
	w := opWords{label: prefixed(" ", strings.Join(slots, " ")), args: listLiteral(slots)}
	subject := slotWords(slots)
	is, stays := "are", "stay"
	if op.Group != "" {
		subject = groupWords(op)
		w.label = " " + op.Group
		w.args = strconv.Quote(op.Group)
	}
	if len(slots) == 1 {
		is, stays = "is", "stays"
	}
	w.sentence = fmt.Sprintf("Wait until %s %s healthy", subject, is)
	w.note = prefixed("During ", op.During)
	if d := op.Duration.AsDuration(); d > 0 {
		w.label += " for " + format(d)
		w.sentence = fmt.Sprintf("Check that %s %s healthy for %s", subject, stays, span.Format(d))
		w.args += fmt.Sprintf(", min_healthy = %q", span.Format(d))
	}
	w.label += duringText(op)
	if op.Timeout != nil {
		w.label += " within " + format(op.Timeout.AsDuration())
	}
	w.args += optionalArg("max_failed", op.MaxFailed)
	if op.Probe != nil {
		w.args += fmt.Sprintf(", error_rate = %v", op.Probe.Margins[api.TrafficErrorRate])
	}
	return w
}

// HealthClause returns a wait for health as the end of the note of the replacement before it.
func HealthClause(op *api.Op) string {
	if d := op.Duration.AsDuration(); d > 0 {
		return ", then watch for " + span.Format(d) + duringText(op)
	}
	return ", then wait until healthy"
}

func trafficWords(op *api.Op) (w opWords) {
	w.label = fmt.Sprintf(" %d%% to the new version", op.Count)
	w.sentence = fmt.Sprintf("Send %d%% of the traffic to the new version", op.Count)
	w.args = fmt.Sprintf("new = %d", op.Count) + optionalArg("mirror", op.Mirror)
	if op.Count == api.EvenShare {
		w.label = " spread evenly"
		w.sentence = "Spread the traffic over all tasks that stay"
		w.args = "new = None"
	}
	if op.Text == api.Trial {
		w.label += ", on trial"
		w.args += ", trial = True"
		if op.Count == api.EvenShare {
			w.sentence = "Keep the replaced tasks running for now"
		}
	}
	if len(op.Methods) > 0 {
		w.args += ", methods = " + listLiteral(op.Methods)
	}
	if op.Mirror > 0 {
		w.label += fmt.Sprintf(", %d%% mirrored", op.Mirror)
		w.note = fmt.Sprintf("Also mirror %d%% of the requests to it", op.Mirror)
		if len(op.Methods) > 0 {
			w.label += " (" + strings.Join(op.Methods, " ") + ")"
			w.note += " (" + strings.Join(op.Methods, ", ") + ")"
		}
	}
	return w
}

func failWords(op *api.Op) (w opWords) {
	w.label = prefixed(" ", op.Policy) + prefixed(": ", phrase.Reason(op))
	w.args = strconv.Quote(op.Policy)
	if op.Text != "" {
		w.args += fmt.Sprintf(", %q", op.Text)
	}
	switch op.Policy {
	case api.OnFailureRollback:
		w.sentence = "Give up and roll back"
	case api.OnFailurePause:
		w.sentence = "Pause until an operator decides"
	default:
		w.sentence = "Mark the rollout as failed"
	}
	return w
}

func slotWords(slots []string) string { return cmp.Or(prose.FirstFew(slots), "the tasks") }

func groupWords(op *api.Op) string { return "the " + op.Group + " " + plural(len(op.Slots), "task") }

func counted(n int, noun string) string { return fmt.Sprintf("%d %s", n, plural(n, noun)) }

func plural(n int, noun string) string {
	if n == 1 {
		return noun
	}
	return noun + "s"
}

// duringText returns the hours in which an op's duration counts, as the end of a sentence, or "".
func duringText(op *api.Op) string { return prefixed(" during ", op.During) }

// prefixed returns text with a prefix, or "" if there is no text.
func prefixed(prefix, text string) string {
	if text == "" {
		return ""
	}
	return prefix + text
}

// optionalArg returns a further argument of a call, or "" if it has its default of 0.
func optionalArg(name string, n int32) string {
	if n == 0 {
		return ""
	}
	return fmt.Sprintf(", %s = %d", name, n)
}

// listLiteral returns words without spaces as a Starlark list.
func listLiteral(words []string) string {
	return strings.ReplaceAll(fmt.Sprintf("%q", words), " ", ", ")
}
