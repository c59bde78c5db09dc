package manage

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/load"
	"orch/engine/api"
	"orch/internal/span"
)

// The widths of the graphs, with one character for each step.
const (
	listSteps   = 24 // in a row of a list
	detailSteps = 48 // of a single service or node
)

// historyTime is how times are shown in a history.
const historyTime = "Jan 2 15:04"

// historyRequest returns the request for the arguments of `orch stats`. A zero since stands for the last day.
func historyRequest(subject, node string, since, now time.Time) (*api.GetHistoryRequest, error) {
	r := &api.GetHistoryRequest{Node: node, MaxSteps: detailSteps}
	switch {
	case subject != "" && node != "":
		return nil, cli.Exit(2, "orch: --node shows a whole host, so it can't be combined with a stack or a service")
	case strings.Contains(subject, "/"):
		r.Service = subject
	case node == "":
		r.Stack = subject
		r.MaxSteps = listSteps
	}
	if since.IsZero() {
		return r, nil
	}
	// A moment has passed since the flag was parsed, which must not make 30d too long.
	last := now.Sub(since).Truncate(time.Minute)
	if since.After(now) {
		return nil, cli.Exit(2, "orch: --since is in the future: write how long ago, such as 7d, or an earlier time")
	}
	if last > api.HistoryKept {
		return nil, cli.Exit(2, "orch: nodes only keep their history for 30 days: use --since 30d or less")
	}
	r.Last = durationpb.New(max(last, time.Minute))
	return r, nil
}

// showHistory is `orch stats` with --since or --node.
func showHistory(cmd *cobra.Command, request *api.GetHistoryRequest, output string) error {
	client, err := clients.Connect(cmd.Context())
	if err != nil {
		return err
	}
	r, err := clients.Call(cmd.Context(), client.GetHistory, request)
	if connect.CodeOf(err) == connect.CodeUnimplemented {
		return errors.New("the cluster's engines are too old to keep a history: run `orch upgrade HOSTS`, " +
			"or use `orch stats` without --since and --node for the last hour")
	}
	if err != nil {
		return err
	}
	if output == "json" {
		return cli.PrintMessage(cmd, r)
	}
	if err := printHistory(cmd, request, r, output); err != nil {
		return err
	}
	var requested []string
	for _, s := range r.Services {
		if s.Total.GetRequests() > 0 {
			requested = append(requested, s.Service)
		}
	}
	note, err := tcpServices{}.note(cmd.Context(), client, requested)
	if note != "" {
		fmt.Fprintln(cmd.ErrOrStderr(), "\n"+note)
	}
	return err
}

func printHistory(cmd *cobra.Command, request *api.GetHistoryRequest, r *api.GetHistoryResponse, output string) error {
	var tables []*cli.Table
	switch {
	case !hasRecords(r) && len(r.Silent) > 0:
		fmt.Fprintln(cmd.ErrOrStderr(), "No records were found on the nodes that have answered.")
	case !hasRecords(r):
		fmt.Fprintln(cmd.ErrOrStderr(), "No records were found for this time. Nodes add one every five minutes.")
	case request.Service != "":
		tables = serviceHistoryTables(r, r.Services[0])
	case request.Node != "":
		tables = []*cli.Table{hostHistoryTable(r, r.Nodes[0])}
	default:
		tables = historyLists(r)
	}
	if len(tables) > 0 {
		fmt.Fprintf(cmd.OutOrStdout(), "Since %s. Graphs show the peak of every %s; blanks have no data.\n",
			r.From.AsTime().Local().Format(historyTime+" MST"), span.Format(r.Step.AsDuration()))
	}
	for _, t := range tables {
		fmt.Fprintln(cmd.OutOrStdout())
		if err := t.Print(cmd, output); err != nil {
			return err
		}
	}
	if omissions := load.Omissions(r); len(omissions) > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "\n%s\n", strings.Join(omissions, "\n"))
	}
	return nil
}

func hasRecords(r *api.GetHistoryResponse) bool {
	for _, n := range r.Nodes {
		if len(n.Points) > 0 {
			return true
		}
	}
	for _, s := range r.Services {
		if len(s.Points) > 0 {
			return true
		}
	}
	return false
}
