package render

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/term"
	"orch/cmd/internal/wait"
	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/state/phrase"
)

// WatchRollout prints the progress of a service's newest rollout until it ends. It returns an error unless the rollout
// succeeds or the user stops watching with Ctrl-C. output is text or json.
func WatchRollout(cmd *cobra.Command, client clients.Cluster, service, output string) error {
	if err := cli.CheckOutput(output, "text", "json"); err != nil {
		return err
	}
	if _, err := NewestRollout(cmd, client, service); err != nil {
		return err
	}
	p := &rolloutProgress{Painter: term.NewPainter(cmd.OutOrStdout()), out: cmd.OutOrStdout(), json: output == "json"}
	last, err := wait.Until(cmd.Context(), wait.Config[*api.RolloutStatus]{
		Source:  wait.Stream(clients.BindStream(client.WatchRollout, &api.WatchRolloutRequest{Service: service})),
		Goal:    hasRolloutEnded,
		Show:    p.status,
		Refresh: p.refresh,
	})
	switch {
	case err != nil && cmd.Context().Err() != nil:
		return nil // the user has stopped watching
	case errors.Is(err, wait.ErrEnded):
		return cli.Exit(1, fmt.Sprintf("orch: service %s was removed", service))
	case err != nil:
		return err
	}
	if r := last.Rollout; r.Outcome != api.OutcomeSucceeded {
		why := ResultText(r.Reason)
		return cli.Exit(1, fmt.Sprintf("orch: the rollout of %s %s: %s", service, phrase.Outcome(r.Outcome), why))
	}
	return nil
}

// hasRolloutEnded reports whether there is nothing more to watch. After a rollout that was superseded, the stream goes
// on with its successor.
func hasRolloutEnded(s *api.RolloutStatus) bool {
	outcome := s.Rollout.GetOutcome()
	return outcome != "" && outcome != api.OutcomeSuperseded
}

// rolloutProgress prints the progress of a rollout: on a terminal as a block of lines that is updated in place,
// elsewhere as a line for each op, or as JSON events.
type rolloutProgress struct {
	*term.Painter
	out  io.Writer
	json bool

	// What print has written so far.
	titled     *api.Rollout      // the rollout as it was at the last title; nil before the first
	printedOps int               // how many ops of the journal follow that title
	announced  map[position]bool // where the rollout was at the calls of printWaitOrOutcome
}

// position is how far a rollout has got. Many statuses have the same one, as each change of a slot sends a status.
type position struct {
	ops     int // the length of the journal
	outcome string
	wait    string // without digits, so that neither a countdown nor a crash loop repeats its lines
}

// status prints the status of the rollout.
func (p *rolloutProgress) status(s *api.RolloutStatus) {
	switch {
	case p.json:
		PrintEvent(p.out, "rollout", s)
	case p.Width > 0:
		p.Block(rolloutBlock(s))
	default:
		p.print(s)
	}
}

// refresh repaints a terminal, whose times advance without a new status.
func (p *rolloutProgress) refresh(s *api.RolloutStatus) {
	if p.Width > 0 && !p.json {
		p.status(s)
	}
}

// print prints the ops that have ended since the last status, and what the current one waits for.
func (p *rolloutProgress) print(s *api.RolloutStatus) {
	if p.needsTitle(s.Rollout) {
		fmt.Fprintln(p.out, rolloutTitle(s))
		p.titled = s.Rollout
		p.printedOps = 0
		p.announced = map[position]bool{}
	}
	p.printEndedOps(s.Rollout)
	p.printWaitOrOutcome(s)
}

// needsTitle reports whether the output starts over, with a title and the journal from its first op.
func (p *rolloutProgress) needsTitle(r *api.Rollout) bool {
	if p.titled == nil {
		return true
	}
	if r.Id != p.titled.Id {
		return true // another rollout has superseded it
	}
	if r.Phase == api.PhaseRollback {
		return false // a rollback appends to the journal, so starting over would print the earlier ops twice
	}
	// The rollout was retried or resumed, or has given up its rollback. Its journal may be a new one.
	return r.Generation != p.titled.Generation || r.Phase != p.titled.Phase
}

// printEndedOps prints a line for each op that has ended and has no line yet.
func (p *rolloutProgress) printEndedOps(r *api.Rollout) {
	// A retry empties the journal. needsTitle misses that if the next status already shows the retry's rollback.
	p.printedOps = min(p.printedOps, len(r.Journal))
	for _, op := range r.Journal[p.printedOps:] {
		if op.EndedAt == nil {
			return
		}
		line := fmt.Sprintf("%s %s  %s  %s", OpMark(op), OpText(op), OpDuration(op), OpResult(r, op))
		fmt.Fprintln(p.out, strings.TrimRight(line, " "))
		p.printedOps++
	}
}

// printWaitOrOutcome prints what the rollout waits for or how it has ended, once for each position.
func (p *rolloutProgress) printWaitOrOutcome(s *api.RolloutStatus) {
	r := s.Rollout
	current := position{ops: len(r.Journal), outcome: r.Outcome}
	if r.Outcome == "" {
		current.wait = withoutDigits(s.WaitsFor)
	}
	if p.announced[current] {
		return
	}
	p.announced[current] = true
	if r.Outcome != "" {
		fmt.Fprintln(p.out, withReason(r.Outcome, r.Reason)) // scripts read this line
		return
	}
	isBetweenOps := len(r.Journal) > 0 && r.Journal[len(r.Journal)-1].EndedAt != nil
	if !isBetweenOps {
		fmt.Fprintln(p.out, "… "+term.Line(s.WaitsFor))
	}
}

// rolloutTitle returns the service, the versions and the strategy of a rollout.
func rolloutTitle(s *api.RolloutStatus) string {
	r := s.Rollout
	how := "with strategy " + StrategyName(r)
	if r.Plain {
		how = "as a rollback"
	}
	return fmt.Sprintf("%s, release %d: %s -> %s %s", s.Service, r.Release, r.FromVersion, r.ToVersion, how)
}

const (
	blockOps     = 8 // the newest ops that a block shows
	blockReasons = 5 // the slots whose reasons it shows
)

// rolloutBlock returns the lines that a terminal shows.
func rolloutBlock(s *api.RolloutStatus) string {
	var out strings.Builder
	fmt.Fprintf(&out, "%s, %s\n", rolloutTitle(s), inWords(RolloutState(s.Rollout)))
	r := s.Rollout
	// After other outcomes, WatchRollout's error has the reason, or the block of a successor replaces this one.
	showsReason := r.Outcome == "" || r.Outcome == api.OutcomeSucceeded
	if showsReason && r.Reason != "" {
		fmt.Fprintln(&out, "  "+ResultText(r.Reason))
	}
	ops := s.Rollout.Journal
	if n := len(ops) - blockOps; n > 0 {
		fmt.Fprintf(&out, "    %d earlier steps\n", n)
		ops = ops[n:]
	}
	for _, op := range ops {
		fmt.Fprintf(&out, "  %s %-64s %8s  %s\n", OpMark(op), OpText(op), OpDuration(op), OpResult(s.Rollout, op))
	}
	fmt.Fprintf(&out, "  %s  %s\n", slotMarks(s), SlotCounts(s))
	shown := 0
	for _, x := range s.Slots {
		if x.Reason != "" && shown < blockReasons {
			shown++
			node := ""
			if x.Node != "" {
				node = " on " + x.Node
			}
			fmt.Fprintf(&out, "    %s%s: %s\n", rollout.Short(x.Id), node, term.Line(x.Reason))
		}
	}
	for _, line := range WaitLines(s) {
		out.WriteString(line + "\n")
	}
	return out.String()
}

// slotMarks returns a mark for each slot: ● ready with the new version, ◐ being updated, ○ ready with the old
// version, ✗ not ready. Surge tasks follow: ◆ ready, ◇ not ready.
//
// The new version is the rollout's ToVersion, also during its rollback, which therefore turns ● back into ○. A slot is
// Updated if its task runs that version, whereas its Version is the one that it should run.
func slotMarks(s *api.RolloutStatus) string {
	var slots, surge strings.Builder
	for _, x := range s.Slots {
		// In a rollback, a slot that still asks for the new version is about to be reverted, not updated.
		awaitsNewTask := x.Version == s.Rollout.ToVersion && s.Rollout.Phase == api.PhaseForward
		switch {
		case x.Group != "" && x.Ready:
			surge.WriteString("◆")
		case x.Group != "":
			surge.WriteString("◇")
		case x.Updated && x.Ready:
			slots.WriteString("●")
		case x.Updated, awaitsNewTask:
			slots.WriteString("◐")
		case x.Ready:
			slots.WriteString("○")
		default:
			slots.WriteString("✗")
		}
	}
	return strings.TrimSpace(slots.String() + " " + surge.String())
}
