package render

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/term"
	"orch/cmd/internal/wait"
	"orch/engine/api"
	"orch/engine/api/logcursor"
	"orch/internal/wake"
)

// LogOptions are the flags of commands that print the output of tasks, or access logs.
type LogOptions struct {
	follow, timestamps, noPrefix, raw, access bool
	tail                                      int32
	since, until                              cli.Moment
	grep, level, node, output                 string
}

// Flags adds the flags to a command.
func (o *LogOptions) Flags(cmd *cobra.Command) {
	cmd.Flags().BoolVarP(&o.follow, "follow", "f", false, "follow new output, including from new tasks")
	cmd.Flags().BoolVarP(&o.timestamps, "timestamps", "t", false, "prefix each line with its time")
	cmd.Flags().BoolVar(&o.noPrefix, "no-prefix", false, "don't prefix each line with its task")
	cmd.Flags().BoolVar(&o.raw, "raw", false,
		"print the output unchanged, including colors and other control sequences")
	cmd.Flags().BoolVar(&o.access, "access", false,
		"print the requests to routes with access_log instead, from all nodes, as lines of JSON")
	cmd.Flags().Int32VarP(&o.tail, "tail", "n", -1,
		"newest `lines` of each task to start with, or of each node with --access; -1: all")
	cmd.Flags().Var(&o.since, "since", "only lines since this `time`: 10m ago, 15:04 or 2006-01-02T15:04:05")
	cmd.Flags().Var(&o.until, "until", "only lines before this `time`, written as for --since")
	cmd.Flags().StringVar(&o.grep, "grep", "", "only lines that match this regular `expression`; (?i) ignores case")
	cmd.Flags().StringVar(&o.level, "level", "",
		"only lines at this `level` or above: debug, info, warn or error")
	cmd.Flags().StringVar(&o.node, "node", "", "only lines from this `node`")
	cmd.Flags().StringVarP(&o.output, "output", "o", "text", "text, or json for one object per line")
}

// filter returns the filter that the flags describe, or nil.
func (o *LogOptions) filter() *api.LogFilter {
	if o.grep == "" && o.level == "" && o.until.IsZero() {
		return nil
	}
	return &api.LogFilter{Grep: o.grep, Level: o.level, Until: o.until.Timestamp()}
}

// Print prints the output of a stack, a service, a slot or a task, by its id.
func (o *LogOptions) Print(cmd *cobra.Command, id string) error {
	if err := cli.CheckOutput(o.output, "text", "json"); err != nil {
		return err
	}
	printsJSON := o.access || o.output == "json"
	hasTextFlags := o.timestamps || o.noPrefix || o.raw
	if printsJSON && hasTextFlags {
		return cli.Exit(2, "orch: JSON has the time and the task of each line: leave out -t, --no-prefix and --raw")
	}
	if since := o.since.Local().Format(time.DateTime); o.since.After(time.Now()) {
		fmt.Fprintf(cmd.ErrOrStderr(), "orch: --since %s means %s, which is in the future; "+
			"give an earlier date, or a duration such as 4h\n", &o.since, since)
	} else if !o.until.IsZero() && !o.since.Before(o.until.Time) {
		fmt.Fprintf(cmd.ErrOrStderr(), "orch: no line can match: --since (%s) must be earlier than --until (%s)\n",
			since, o.until.Local().Format(time.DateTime))
	}
	client, err := clients.Connect(cmd.Context())
	if err != nil {
		return err
	}
	request := &api.LogsRequest{
		Follow: o.follow, Tail: o.tail, Access: o.access, Since: o.since.Timestamp(), Filter: o.filter(), Node: o.node,
	}
	request.Stack, request.Service, _ = strings.Cut(id, "/")
	if strings.Contains(id, "#") {
		request.Task = id
	}
	return o.copy(cmd.Context(), client, request, cmd.OutOrStdout(), cmd.ErrOrStderr())
}

// copy prints the requested lines, each to the stream that the task wrote it to.
func (o *LogOptions) copy(
	ctx context.Context, client clients.Cluster, request *api.LogsRequest, stdout, stderr io.Writer,
) error {
	return ReadLogs(ctx, client, request, func(b *api.LogBatch) error { return o.batch(b, stdout, stderr) })
}

// ReadLogs passes the requested lines to emit. When they are followed, it continues after a change of the leader. It
// changes the request.
func ReadLogs(
	ctx context.Context, client clients.Cluster, request *api.LogsRequest, emit func(*api.LogBatch) error,
) error {
	cursor := logcursor.New(request.Since, request.Tail)
	for {
		request.Since, request.Tail = cursor.Open(time.Now())
		err := readLogs(ctx, client, request, func(b *api.LogBatch) error { cursor.Advance(b); return emit(b) })
		if !request.Follow || !isDisconnected(err) || !awaitLeader(ctx, client) {
			if ctx.Err() != nil {
				return nil
			}
			return err
		}
	}
}

// isDisconnected reports whether a stream has lost its connection or its leader, as opposed to being refused.
func isDisconnected(err error) bool {
	if _, isRPCError := errors.AsType[*connect.Error](err); !isRPCError {
		return false // the stream has ended, or its lines could not be printed
	}
	code := connect.CodeOf(err)
	if code == connect.CodeResourceExhausted {
		return false // a new stream would run into the same limit
	}
	if !connect.IsWireError(err) {
		return true // the error is the connection's, and no response of an engine
	}
	return code == connect.CodeUnavailable || code == connect.CodeCanceled
}

// awaitLeader waits until the cluster has a leader again, and reports whether it has one in time.
func awaitLeader(ctx context.Context, client clients.Cluster) bool {
	lostAt := time.Now()
	// Without this pause, a stream that keeps failing under a working leader would be reopened in a busy loop.
	if !wake.Sleep(ctx, wait.ReconnectInterval) {
		return false
	}
	hasLeader := false
	err := wait.For(ctx, wait.ReconnectTimeout, wait.ReconnectInterval, func(ctx context.Context) bool {
		r, err := clients.Call(ctx, client.Info, &api.InfoRequest{})
		hasLeader = r.GetLeader() != ""
		return hasLeader || wait.IsGoneForGood(lostAt, err)
	})
	return err == nil && hasLeader
}

func readLogs(
	ctx context.Context, client clients.Cluster, request *api.LogsRequest, emit func(*api.LogBatch) error,
) error {
	stream, err := client.Logs(ctx, connect.NewRequest(request))
	switch {
	case err != nil && ctx.Err() != nil:
		return nil // before the first line
	case err != nil:
		return err
	}
	defer stream.Close()
	// An older engine ignores request.Access and sends the logs of tasks. A newer one confirms it in a batch.
	awaitsConfirmation := request.Access
	for stream.Receive() {
		m := stream.Msg()
		if m.Access {
			awaitsConfirmation = false
		}
		if awaitsConfirmation {
			break
		}
		if request.Filter != nil && len(m.Lines) > 0 && !m.Filtered {
			return errors.New("the cluster's engines can't filter logs: upgrade them to the version of this command")
		}
		if err := emit(m); err != nil {
			return err
		}
	}
	switch {
	case ctx.Err() != nil:
		return nil
	case stream.Err() == nil && awaitsConfirmation:
		return errors.New("the cluster's engines have no access logs: upgrade them to the version of this command")
	}
	return stream.Err()
}

// batch prints lines, each to the stream that the task wrote it to.
func (o *LogOptions) batch(b *api.LogBatch, stdout, stderr io.Writer) error {
	if b.Error != "" {
		fmt.Fprintln(stderr, "orch: "+b.Error)
	}
	for _, l := range b.Lines {
		out := stdout
		if l.Stream == api.StreamStderr && o.output != "json" {
			out = stderr
		}
		if err := o.print(out, l); err != nil {
			return err
		}
	}
	return nil
}

// jsonLine is a line with -o json.
type jsonLine struct {
	Time   time.Time `json:"time"`
	Task   string    `json:"task"`
	Stream string    `json:"stream"`
	Text   string    `json:"text"`
}

// print prints a line with its prefix.
func (o *LogOptions) print(out io.Writer, l *api.LogLine) error {
	if o.output == "json" && !o.access { // an access log is JSON already
		e := json.NewEncoder(out)
		e.SetEscapeHTML(false)
		return e.Encode(jsonLine{l.Time.AsTime(), l.TaskId, l.Stream, string(l.Text)})
	}
	prefix := ""
	if o.timestamps {
		prefix = l.Time.AsTime().Local().Format("2006-01-02T15:04:05.000Z07:00") + " "
	}
	if !o.noPrefix && !o.access {
		prefix += l.TaskId + " | "
	}
	text := l.Text
	if o.raw {
		out = term.Raw(out)
	} else {
		text = bytes.TrimSuffix(text, []byte("\r")) // a line may end with \r\n
	}
	_, err := fmt.Fprintf(out, "%s%s\n", prefix, text)
	return err
}
