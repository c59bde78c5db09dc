package render

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/term"
	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/state/phrase"
)

// WatchRollout prints the progress of a service's newest rollout until it ends. It returns an error unless the rollout
// succeeds. output is text or json.
func WatchRollout(cmd *cobra.Command, client clients.Cluster, service, output string) error {
	if err := cli.CheckOutput(output, "text", "json"); err != nil {
		return err
	}
	if _, err := NewestRollout(cmd, client, service); err != nil {
		return err
	}
	ctx, stop := context.WithCancel(cmd.Context())
	defer stop()
	open := clients.BindStream(client.WatchRollout, &api.WatchRolloutRequest{Service: service})
	statuses, ended := receive(ctx, open) // ends with ctx, or with the service
	p := &rolloutProgress{Painter: term.NewPainter(cmd.OutOrStdout()), out: cmd.OutOrStdout(), json: output == "json"}
	refresh := time.NewTicker(time.Second)
	defer refresh.Stop()
	var last *api.RolloutStatus
	for {
		select {
		case <-refresh.C: // times advance without a new status
			if last != nil && p.Width > 0 && !p.json {
				p.status(last)
			}
			continue
		case s, ok := <-statuses:
			if !ok {
				return streamEnded(cmd, ended, service)
			}
			last = s
		}
		p.status(last)
		switch r := last.Rollout; r.GetOutcome() {
		case "", api.OutcomeSuperseded:
			continue // it is in progress, or the stream goes on with the rollout that has replaced it
		case api.OutcomeSucceeded:
			return nil
		default:
			why := ResultText(r.Reason)
			return cli.Exit(1, fmt.Sprintf("orch: the rollout of %s %s: %s", service, phrase.Outcome(r.Outcome), why))
		}
	}
}

// streamEnded returns the result of a command whose stream ended before the rollout did.
func streamEnded(cmd *cobra.Command, ended <-chan error, service string) error {
	if cmd.Context().Err() != nil {
		return nil
	}
	if err := <-ended; err != nil {
		return err
	}
	return cli.Exit(1, fmt.Sprintf("orch: service %s was removed", service))
}

// rolloutProgress prints the progress of a rollout: on a terminal as a block of lines that is updated in place,
// elsewhere as a line for each op, or as JSON events.
type rolloutProgress struct {
	*term.Painter
	out     io.Writer
	json    bool
	id      string // of the rollout and its phase
	printed int    // how many ops
	wait    string // the op whose wait was printed last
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

// print prints the ops that have ended since the last status, and what the current one waits for.
func (p *rolloutProgress) print(s *api.RolloutStatus) {
	r := s.Rollout
	id := fmt.Sprint(r.Id, r.Generation, r.Phase)
	// A rollback appends to the journal of its rollout, so starting over would print the earlier ops twice.
	continuesJournal := p.id != "" && r.Phase == api.PhaseRollback
	if id != p.id && !continuesJournal {
		fmt.Fprintln(p.out, rolloutTitle(s))
		p.printed, p.id = 0, id
	}
	p.printed = min(p.printed, len(r.Journal))
	for ; p.printed < len(r.Journal) && r.Journal[p.printed].EndedAt != nil; p.printed++ {
		op := r.Journal[p.printed]
		line := fmt.Sprintf("%s %s  %s  %s", OpMark(op), OpText(op), OpDuration(op), OpResult(r, op))
		fmt.Fprintln(p.out, strings.TrimRight(line, " "))
	}
	wait := fmt.Sprint(len(r.Journal), r.Outcome)
	if wait == p.wait {
		return
	}
	p.wait = wait
	if r.Outcome != "" {
		fmt.Fprintln(p.out, withReason(r.Outcome, r.Reason)) // scripts read this line
	} else if len(r.Journal) == 0 || r.Journal[len(r.Journal)-1].EndedAt == nil {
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
	if r := s.Rollout; r.Reason != "" && (r.Outcome == "" || r.Outcome == api.OutcomeSucceeded) {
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
func slotMarks(s *api.RolloutStatus) string {
	var slots, surge strings.Builder
	for _, x := range s.Slots {
		switch {
		case x.Group != "" && x.Ready:
			surge.WriteString("◆")
		case x.Group != "":
			surge.WriteString("◇")
		case x.Updated && x.Ready:
			slots.WriteString("●")
		case x.Updated, x.Version == s.Rollout.ToVersion && s.Rollout.Phase == api.PhaseForward:
			slots.WriteString("◐")
		case x.Ready:
			slots.WriteString("○")
		default:
			slots.WriteString("✗")
		}
	}
	return strings.TrimSpace(slots.String() + " " + surge.String())
}
