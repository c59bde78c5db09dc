package render

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/spec"
)

// PrintTasks prints the tasks that a request selects; output is table, wide or json.
func PrintTasks(cmd *cobra.Command, client clients.Cluster, request *api.ListTasksRequest, output string) error {
	request.Summaries, request.Consoles = output != "json", true
	r, err := clients.Call(cmd.Context(), client.ListTasks, request)
	if err != nil {
		return err
	}
	if !request.Summaries {
		slices.SortFunc(r.Tasks, func(a, b *api.Task) int { return cli.CompareIDs(a.Id, b.Id) })
		return cli.PrintMessages(cmd, r.Tasks)
	}
	return taskTable(r, output).Print(cmd, output)
}

func taskTable(r *api.ListTasksResponse, output string) *cli.Table {
	all := r.Summaries
	for _, t := range r.Tasks { // from an older engine
		all = append(all, api.Summarize(t, r.NodeNames[t.NodeId], spec.WithoutDigest(r.Images[t.Id])))
	}
	slices.SortFunc(all, func(a, b *api.TaskSummary) int { return cli.CompareIDs(a.Id, b.Id) })
	t := &cli.Table{Wide: 7, Header: []string{
		"TASK", "STATE", "READY", "NODE", "IMAGE", "FOR", "WHY", "UNTIL", "VERSION", "ADDRESS", "RUNTIME ID",
	}}
	// ROLE and MARK only appear if a task needs them. They are shown last, so that the others keep their positions.
	hasRoles := slices.ContainsFunc(all, (*api.TaskSummary).GetHasRoles)
	hasMarks := slices.ContainsFunc(all, func(s *api.TaskSummary) bool { return s.Mark != "" })
	fixed := len(t.Header)
	end := t.Wide
	if output == "wide" {
		end = fixed
	}
	row := func(role, mark string, cells ...string) []string {
		var optional []string
		if hasRoles {
			optional = append(optional, role)
		}
		if hasMarks {
			optional = append(optional, mark)
		}
		return slices.Insert(cells, end, optional...)
	}
	t.Header = row("ROLE", "MARK", t.Header...)
	t.Wide += len(t.Header) - fixed
	for _, s := range all {
		until := ""
		if s.Deadline != nil {
			until = s.Deadline.AsTime().Local().Format("15:04:05")
		}
		t.Add(row(strings.Join(s.Roles, ","), s.Mark, s.Id, s.State, yesNo(s.Ready), s.Node, s.Image,
			cli.Ago(s.Since), s.Reason, until, s.Version, s.Address, s.RuntimeId)...)
		for _, side := range s.Sidecars {
			t.Add(row("", "", "  "+side.Name, api.StateName(side.State), yesNo(side.Ready), "", "",
				cli.Ago(side.StateSince), sidecarReason(side), "", "", "", cli.ShortID(side.RuntimeId))...)
		}
	}
	return t
}

func yesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

// sidecarReason returns why a sidecar isn't ready, and how often it was restarted.
func sidecarReason(s *api.SidecarStatus) string {
	why := s.Message
	if s.Run > 1 {
		restarts := fmt.Sprintf("restarted %d times", s.Run-1)
		if s.Run == 2 {
			restarts = "restarted once"
		}
		why = strings.TrimPrefix(why+"; "+restarts, "; ")
	}
	return why
}

// ExitCode returns the exit code of a task that has started and ended by itself, or "-".
func ExitCode(t *api.Task) string {
	s := t.Status
	if s.GetState() == api.TaskState_TASK_STATE_COMPLETE {
		return strconv.Itoa(int(s.ExitCode))
	}
	if s.GetState() != api.TaskState_TASK_STATE_FAILED {
		return "-"
	}
	// The field is also 0 if the task failed before its program could start.
	hasExitedWithZero := s.StartedAt != nil && s.ExitCode == 0
	if s.ExitCode > 0 || hasExitedWithZero {
		return strconv.Itoa(int(s.ExitCode))
	}
	return "-"
}
