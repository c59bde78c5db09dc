package manage

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/render"
	"orch/cmd/internal/term"
	"orch/engine/api"
	"orch/engine/simulate"
	"orch/internal/span"
)

// trial is the result of `orch service scaling --try`.
type trial struct {
	id              string
	flags           *tryFlags
	deployed        *api.GetScalingResponse
	spec            *api.AutoscaleSpec // that was tried
	recorded, tried simulate.Scaled
}

// history returns how much load was recorded.
func (t trial) history() time.Duration {
	return time.Duration(len(t.deployed.Load.Count)) * t.deployed.Load.Interval.AsDuration()
}

// wasPinned reports whether an operator has decided the count during a part of the history.
func (t trial) wasPinned() bool {
	from := t.deployed.Load.Until.AsTime().Add(-t.history())
	// A change of the kind ScaleAuto is the end of a pin.
	return t.deployed.Scale.GetPinned() || slices.ContainsFunc(t.deployed.Scale.GetChanges(),
		func(c *api.ScaleChange) bool { return c.Kind == api.ScaleAuto && c.At.AsTime().After(from) })
}

func (t trial) print(out io.Writer) error {
	fmt.Fprintf(out, "Replayed the last %s of load on %s against %s. Nothing was deployed.\n\n",
		span.Format(t.history()), t.id, t.flags.playbook)
	facts := term.NewColumns(out)
	facts.Row("policy", cmp.Or(render.Policy(t.spec), "none: it only sleeps and wakes"))
	facts.Row("capacity", t.capacityText())
	facts.Row("start", t.startText())
	if err := facts.Flush(); err != nil {
		return err
	}
	fmt.Fprintln(out)
	table := term.NewColumns(out)
	row := func(name string, of func(simulate.Scaled) string) { table.Row(name, of(t.recorded), of(t.tried)) }
	table.Row("", "RECORDED", "TRIED")
	table.Row("bounds", render.Bounds(t.deployed.Spec), render.Bounds(t.spec))
	row("highest count", func(s simulate.Scaled) string { return fmt.Sprint(s.Peak) })
	row("changes", func(s simulate.Scaled) string { return fmt.Sprint(len(s.Changes)) })
	row("task-minutes", func(s simulate.Scaled) string { return decimal(s.TaskMinutes) })
	row("seconds with a queue", func(s simulate.Scaled) string { return fmt.Sprintf("%.0f", s.Queued.Seconds()) })
	if err := table.Flush(); err != nil {
		return err
	}
	if t.wasPinned() {
		fmt.Fprintln(out, "\nThe count was pinned during this time; the replay ignores that.")
	}
	if len(t.tried.Changes) == 0 {
		fmt.Fprintf(out, "\nThe count would have stayed at %d.\n", t.tried.First)
		return nil
	}
	fmt.Fprintln(out, "\nThe count would have changed as follows:")
	return printScaleChanges(out, t.tried.Changes)
}

// capacityText returns the capacity of a task in the replay, and where it comes from.
func (t trial) capacityText() string {
	rate := decimal(t.tried.Capacity) + " requests/s for each task"
	switch {
	case t.flags.capacity > 0:
		return fmt.Sprintf("%g requests/s for each task", t.flags.capacity)
	case t.tried.Capacity == 0:
		return "assumed to be unlimited, as no task has handled a request; --capacity sets it"
	case t.tried.IsLowerBound:
		return "assumed: " + rate + ", the most seen so far, which may overstate the queue; --capacity sets it"
	}
	return "assumed: " + rate + ", as measured under overload; --capacity sets it"
}

// startText returns how long a task takes to start in the replay, and where that comes from.
func (t trial) startText() string {
	text := span.Format(t.tried.Start) + " until a new task is ready"
	switch {
	case t.flags.start > 0:
		return text
	case t.tried.Start == 0:
		return "assumed to take no time, as no start was recorded; --start sets it"
	}
	return "assumed: " + text + ", as recorded; --start sets it"
}

// trialJSON is the output of `orch service scaling --try -o json`.
type trialJSON struct {
	Service           string      `json:"service"`
	History           float64     `json:"history_seconds"`
	Capacity          float64     `json:"capacity"` // requests per second for each task; 0: unlimited
	IsCapacityAssumed bool        `json:"capacity_assumed"`
	Start             float64     `json:"start_seconds"`
	IsStartAssumed    bool        `json:"start_assumed"`
	Recorded          outcomeJSON `json:"recorded"`
	Tried             outcomeJSON `json:"tried"`
}

type outcomeJSON struct {
	Peak        int32             `json:"peak"`
	TaskMinutes float64           `json:"task_minutes"`
	Queued      float64           `json:"queued_seconds"`
	Changes     []json.RawMessage `json:"changes"` // api.ScaleChange
}

func (t trial) printJSON(cmd *cobra.Command) error {
	recorded, err := outcomeOf(t.recorded)
	if err != nil {
		return err
	}
	tried, err := outcomeOf(t.tried)
	if err != nil {
		return err
	}
	return cli.PrintJSON(cmd, trialJSON{
		Service: t.id, History: t.history().Seconds(), Recorded: recorded, Tried: tried,
		Capacity: t.tried.Capacity, IsCapacityAssumed: t.flags.capacity == 0,
		Start: t.tried.Start.Seconds(), IsStartAssumed: t.flags.start == 0,
	})
}

func outcomeOf(s simulate.Scaled) (outcomeJSON, error) {
	o := outcomeJSON{Peak: s.Peak, TaskMinutes: s.TaskMinutes, Queued: s.Queued.Seconds(), Changes: []json.RawMessage{}}
	for _, c := range s.Changes {
		b, err := protojson.MarshalOptions{UseProtoNames: true}.Marshal(c)
		if err != nil {
			return o, err
		}
		o.Changes = append(o.Changes, b)
	}
	return o, nil
}
