package view

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/spec"
)

// PrintTasks prints the tasks that a request selects; output is table, wide or json.
func PrintTasks(cmd *cobra.Command, request *api.ListTasksRequest, output string) error {
	client, err := clients.Connect(cmd.Context())
	if err != nil {
		return err
	}
	r, err := client.ListTasks(cmd.Context(), connect.NewRequest(request))
	if err != nil {
		return err
	}
	tasks := r.Msg.Tasks
	slices.SortFunc(tasks, func(a, b *api.Task) int { return cli.CompareIDs(a.Id, b.Id) })
	if output == "json" {
		return cli.PrintMessages(cmd, tasks)
	}
	t := cli.Table{Wide: 7, Header: []string{
		"TASK", "STATE", "READY", "NODE", "IMAGE", "FOR", "WHY", "UNTIL", "VERSION", "ADDRESS", "RUNTIME ID",
	}}
	for _, task := range tasks {
		s := task.Status
		since := s.GetStateSince()
		if task.Wait != nil && task.Wait.Since != nil {
			since = task.Wait.Since
		}
		until := ""
		if d := task.Wait.GetDeadline(); d != nil {
			until = d.AsTime().Local().Format("15:04:05")
		}
		state := api.StateName(s.GetState())
		if task.Unreachable {
			state = "unreachable"
		}
		t.Add(task.Id, state, yesNo[s.GetReady()], r.Msg.NodeNames[task.NodeId],
			spec.Tag(r.Msg.Images[task.Id]), cli.Ago(since), TaskReason(task), until, task.Version,
			s.GetAddress(), cli.ShortID(s.GetRuntimeId()))
		if s.GetState() < api.TaskState_TASK_STATE_COMPLETE {
			for _, side := range s.GetSidecars() {
				t.Add("  "+side.Name, api.StateName(side.State), yesNo[side.Ready], "", "", cli.Ago(side.StateSince),
					sidecarReason(side), "", "", "", cli.ShortID(side.RuntimeId))
			}
		}
	}
	return t.Print(cmd, output)
}

var yesNo = map[bool]string{true: "yes", false: "no"}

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

// TaskReason returns what a task waits for, or why it has ended.
func TaskReason(t *api.Task) string {
	switch {
	case t.Status.GetReady():
		return t.Note
	case t.Wait != nil:
		return t.Wait.Reason
	case t.Hold:
		return strings.TrimSuffix("starts once the task before it has stopped: "+t.HoldWhy, ": ")
	case t.Status.GetMessage() != "":
		return api.Failure(t)
	}
	return t.StopReason
}

// ExitCode returns the exit code of a task that has ended by itself, or "-".
func ExitCode(t *api.Task) string {
	switch t.Status.GetState() {
	case api.TaskState_TASK_STATE_COMPLETE, api.TaskState_TASK_STATE_FAILED:
		return strconv.Itoa(int(t.Status.ExitCode))
	}
	return "-"
}
