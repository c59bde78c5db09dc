package render

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/term"
	"orch/engine/api"
	"orch/engine/control/rollout"
)

// RolloutState returns the outcome of a rollout or, before it has one, its phase.
func RolloutState(r *api.Rollout) string {
	switch {
	case r.Outcome != "":
		return r.Outcome
	case r.Phase == api.PhaseRollback:
		return "rolling back"
	case len(r.Journal) == 0:
		return "waiting"
	}
	return "in progress"
}

// IsOperatorRollback reports whether a rollout leads to an earlier version, without the strategy (Plain). That excludes
// one whose rollback has failed (Kept): it has no strategy either, but returns to the new version. r may be nil.
func IsOperatorRollback(r *api.Rollout) bool { return r.GetPlain() && !r.Kept }

// StrategyName returns the name of a rollout's strategy, without the file that defines it.
func StrategyName(r *api.Rollout) string {
	if r.Plain {
		return "rollback"
	}
	_, name, _ := strings.Cut(r.Policy.GetStrategy(), ".star:")
	return cmp.Or(name, "rolling")
}

// ClockTime returns the local time of t, with the date if t is more than 12 hours away; "" if t is nil.
func ClockTime(t *timestamppb.Timestamp) string {
	if t == nil {
		return ""
	}
	local := t.AsTime().Local()
	if time.Until(local).Abs() < 12*time.Hour {
		return local.Format("15:04:05")
	}
	return local.Format("Jan 2 15:04")
}

// NewestRollout returns the status of a service's newest rollout.
func NewestRollout(cmd *cobra.Command, client clients.Cluster, service string) (*api.RolloutStatus, error) {
	stream, err := client.WatchRollout(cmd.Context(), connect.NewRequest(&api.WatchRolloutRequest{Service: service}))
	if err != nil {
		return nil, err
	}
	defer stream.Close()
	if !stream.Receive() {
		// The error isn't nil: an engine sends a status or fails, and connect reports a stream that was cut off.
		return nil, stream.Err()
	}
	if stream.Msg().Rollout == nil {
		return nil, cli.Exit(1, fmt.Sprintf("orch: service %q has had no rollout yet: it runs its first version",
			service))
	}
	return stream.Msg(), nil
}

// maxOpText is the length at which shortLine cuts.
const maxOpText = 72

// OpText returns a short line that describes an op.
func OpText(op *api.Op) string {
	text := rollout.Label(op)
	if op.Kind == api.OpFail {
		text = strings.TrimSuffix("fail "+op.Policy, " ")
	}
	return shortLine(text)
}

func shortLine(text string) string {
	if runes := []rune(term.Line(text)); len(runes) > maxOpText {
		return string(runes[:maxOpText-1]) + "…"
	}
	return term.Line(text)
}

// OpMark returns the mark of an op: … in progress, ✓ done, ✗ failed.
func OpMark(op *api.Op) string {
	switch {
	case op.EndedAt == nil:
		return "…"
	case op.Ok && op.Kind != api.OpFail:
		return "✓"
	}
	return "✗"
}

// OpDuration returns how long an op took or has taken so far; "" below a millisecond.
func OpDuration(op *api.Op) string {
	end := time.Now()
	if op.EndedAt != nil {
		end = op.EndedAt.AsTime()
	}
	d := end.Sub(op.BegunAt.AsTime())
	if d < time.Millisecond {
		return ""
	}
	return Elapsed(durationpb.New(d))
}

// OpResult returns who ended an op, or its result, unless it only repeats the reason of the rollout r.
func OpResult(r *api.Rollout, op *api.Op) string {
	switch {
	case op.By != "":
		return "by " + term.Line(op.By)
	case op.Kind == api.OpBegin, (op.Kind == api.OpSucceed || op.Kind == api.OpFail) && op.Reason == r.Reason:
		return ""
	}
	return ResultText(op.Reason)
}

// ResultText returns the result of an op or a sample, or a reason that quotes one, as a line for people.
func ResultText(result string) string { return term.Line(rollout.Readable(result)) }

// SlotCounts returns how many slots have the new and the old version, and how many surge tasks there are.
func SlotCounts(s *api.RolloutStatus) string {
	n := map[string]int{}
	groups := map[string]int{}
	for _, x := range s.Slots {
		switch {
		case x.Group != "":
			groups[x.Group]++
		case x.Updated && x.Ready:
			n["new"]++
		case x.Updated:
			n["new, not ready"]++
		case x.Ready:
			n["old"]++
		default:
			n["not ready"]++
		}
	}
	var parts []string
	for _, k := range []string{"new", "new, not ready", "old", "not ready"} {
		if n[k] > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n[k], k))
		}
	}
	for _, g := range slices.Sorted(maps.Keys(groups)) {
		parts = append(parts, fmt.Sprintf("%d surge (%s)", groups[g], g))
	}
	return strings.Join(parts, ", ")
}

// WaitLines returns lines with what a rollout waits for, and the commands that an operator can run meanwhile.
func WaitLines(s *api.RolloutStatus) []string {
	var lines []string
	if s.WaitsFor != "" {
		lines = append(lines, "Current step: "+term.Line(s.WaitsFor))
		if s.Since != nil {
			line := "It started " + cli.Ago(s.Since) + " ago"
			if s.Until != nil {
				line += ", and ends by " + ClockTime(s.Until)
			}
			lines = append(lines, line+".")
		}
	}
	for _, x := range s.Signals {
		lines = append(lines, fmt.Sprintf("  %-42s %s", rollout.SignalCommand(s.Service, x.Name), term.Line(x.Text)))
	}
	return lines
}
