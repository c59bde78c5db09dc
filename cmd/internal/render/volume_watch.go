package render

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/term"
	"orch/cmd/internal/wait"
	"orch/engine/api"
	"orch/engine/api/volumeop"
)

// FollowVolumeOperation prints the progress of an operation until it ends, also across a change of leader. It
// returns an error unless the operation succeeds. An interrupt leaves the operation running. output is text or json.
func FollowVolumeOperation(cmd *cobra.Command, client clients.Cluster, id, output string) error {
	open := clients.BindStream(client.WatchVolumeOperation, &api.WatchVolumeOperationRequest{Operation: id})
	out := cmd.OutOrStdout()
	p := &volumeProgress{Painter: term.NewPainter(out), out: out, json: output == "json"}
	hasShownOutput := false
	last, err := wait.Until(cmd.Context(), wait.Config[*api.VolumeOperationStatus]{
		Source: wait.Stream(open),
		Goal:   hasOperationEnded,
		Show: func(s *api.VolumeOperationStatus) {
			if len(s.Volumes) > 0 {
				p.status(s, time.Now())
			}
		},
		Refresh: func(s *api.VolumeOperationStatus) {
			if !hasShownOutput && len(s.Volumes) > 0 && HasUnreadyTasks(operationOf(s)) {
				hasShownOutput = true
				p.Keep() // or the next status would be painted over the output
				PrintFailedOutput(cmd.Context(), cmd.ErrOrStderr(), client, s.Volumes[0].Stack())
			}
		},
	})
	if err == nil {
		failure := p.end(last)
		if HasUnreadyTasks(operationOf(last)) {
			PrintFailedOutput(cmd.Context(), cmd.ErrOrStderr(), client, last.Volumes[0].Stack())
		}
		return failure
	}
	if cmd.Context().Err() == nil && !errors.Is(err, wait.ErrEnded) {
		return cli.Exit(1, fmt.Sprintf("orch: %s\nStopped waiting: %s", clients.Explain(err), continuesText(last)))
	}
	return cli.Exit(1, "orch: stopped waiting: "+continuesText(last))
}

// HasUnreadyTasks reports whether tasks are slow to become ready on restored data, or have failed on it. The wait or
// the reason of the operation then names the way back.
func HasUnreadyTasks(op *api.VolumeOperation) bool {
	if !volumeop.Of(op).Restores || !op.Committed() {
		return false
	}
	if op.Outcome == "" {
		return op.Wait != nil
	}
	return op.Outcome == api.OutcomeFailed
}

func hasOperationEnded(s *api.VolumeOperationStatus) bool {
	return len(s.Volumes) > 0 && operationOf(s).GetOutcome() != ""
}

// continuesText returns how to follow or cancel an operation that this command no longer waits for. s may be nil.
func continuesText(s *api.VolumeOperationStatus) string {
	if len(s.GetVolumes()) == 0 {
		return "the operation continues in the cluster; `orch volume ls` shows its state"
	}
	op, v := operationOf(s), s.Volumes[0]
	text := fmt.Sprintf("the %s continues in the cluster; ", volumeop.Of(op).Noun)
	if volumeop.Of(op).Transfers {
		text += fmt.Sprintf("`orch volume move %s %s` follows it", v.Id, s.Target)
	} else {
		text += "`orch volume ls` shows its state"
	}
	if !op.Committed() {
		text += fmt.Sprintf(", and `%s` cancels it", volumeop.CancelCommand(v))
	}
	return text
}
