package cluster

import (
	"fmt"
	"io"
	"slices"
	"time"

	"orch/cmd/internal/doctor"
	"orch/cmd/internal/term"
	"orch/engine/api"
	"orch/engine/monitor/problem"
)

// shownAcknowledgeCommands is for how many problems doctor shows the command, so that the fixes stay on the screen.
const shownAcknowledgeCommands = 3

// printHowToAcknowledge prints the commands for the first few problems that the reader may acknowledge.
func printHowToAcknowledge(w io.Writer, report *doctor.Report) {
	var all []string
	for _, f := range report.Findings {
		if f.Severity != problem.Transient && problem.MayAcknowledge(report.Reader, f) {
			all = append(all, problemArgs(string(f.Code), f.Subject.ID))
		}
	}
	if len(all) == 0 {
		return
	}
	all = slices.Compact(all)
	fmt.Fprintln(w, "If a problem is known and can wait:")
	for _, args := range all[:min(len(all), shownAcknowledgeCommands)] {
		fmt.Fprintf(w, "    orch problem acknowledge %s --reason TEXT\n", args)
	}
	if len(all) > shownAcknowledgeCommands {
		fmt.Fprintln(w, "    `orch doctor -o json` has the codes and subjects of the others.")
	}
}

// printAcknowledgement prints who has acknowledged a finding, if anybody has.
func printAcknowledgement(w io.Writer, f problem.Finding, indent string) {
	if a := f.Acknowledgement; a != nil {
		fmt.Fprintf(w, "%s    %s (%s)\n", indent, term.Line(problem.DescribeAcknowledgement(a)),
			problemArgs(a.Code, a.Subject))
	}
}

type acknowledgementJSON struct {
	By     string    `json:"by"`
	Reason string    `json:"reason"`
	At     time.Time `json:"at"`
	Until  time.Time `json:"until,omitzero"`
}

func acknowledgementJSONOf(a *api.Acknowledgement) *acknowledgementJSON {
	if a == nil {
		return nil
	}
	out := &acknowledgementJSON{By: a.By, Reason: a.Comment, At: a.CreatedAt.AsTime()}
	if a.ExpiresAt != nil {
		out.Until = a.ExpiresAt.AsTime()
	}
	return out
}
