package manage

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/load"
	"orch/cmd/internal/term"
	"orch/engine/api"
	"orch/internal/wake"
)

// topEvery is the time between two samples of `orch top`.
const topEvery = time.Second

func topCommand() *cobra.Command {
	var output, order string
	var once bool
	cmd := &cobra.Command{
		Use: "top [STACK | STACK/SERVICE]", Short: "Show live resource usage of nodes, " +
			"services and tasks", Args: cli.UpTo(1),
		Long: `Show the CPU, memory, network and disk that nodes, services and tasks use, and
the requests to services, refreshed every second. The keys c, m, r, d and n sort
by CPU, memory, requests, disk and name; / filters by name, the arrows scroll, q
quits. Without a terminal, or with --once, it measures for one second and exits.

For a task or service, a CPU % of 100 is one CPU; for a node, it is all CPUs.
MEM excludes files in the page cache that weren't used recently. A task's
figures include its sidecars; a task on the host's network has no RECV/S or
SENT/S. REQUESTS/S counts requests through published ports and routes, or
connections for TCP ports.

A request times out if its client gives up after a second or more, or if its
route's timeout expires. It may be a long poll, so the table leaves it out. A
line below the tables shows the rate of such requests instead.

A node's DISK is that of orch's data folder. Sorting by disk lists all disks
that tasks write to instead, and adds three columns. LAYER is the size of what a
task has written outside its mounts, LOG of its output, and VOLUMES of the
volumes and host folders that it may write to. These appear within a minute of
its start. They may be minutes old, or hours if a task has millions of files.`,
		Example: `  orch top
  orch top shop --sort memory
  orch top --sort disk --once
  orch top shop/web -o json | jq .services[0].p99_seconds`,
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if !slices.Contains(topOrders, order) {
			return cli.Exit(2, fmt.Sprintf("orch: --sort %s: want cpu, memory, requests, disk or name", order))
		}
		client, err := clients.Connect(cmd.Context())
		if err != nil {
			return err
		}
		t := &top{client: client, request: &api.GetUsageRequest{Stack: strings.Join(args, "")}, order: order}
		t.tcp = tcpServices{}
		if strings.Contains(t.request.Stack, "/") {
			t.request.Stack, t.request.Service = "", t.request.Stack
		}
		if output != "json" && !once && term.NewPainter(cmd.OutOrStdout()).Width > 0 {
			return t.watch(cmd.Context(), output == "wide")
		}
		l, err := t.measure(cmd.Context())
		if err != nil {
			return err
		}
		if output == "json" {
			return cli.PrintJSON(cmd, l)
		}
		fmt.Fprint(cmd.OutOrStdout(), loadText(l, 0, columnsOf(order, output == "wide")))
		notes, err := t.notes(cmd.Context(), l)
		if len(notes) > 0 {
			fmt.Fprintln(cmd.ErrOrStderr(), "\n"+strings.Join(notes, "\n"))
		}
		return err
	}
	cmd.Flags().StringVar(&order, "sort", "cpu", "`order` of the tables: cpu, memory, requests, disk or name")
	cmd.Flags().BoolVar(&once, "once", false, "measure for one second, print the result and exit")
	cli.OutputFlag(cmd, &output)
	return cmd
}

// top measures what a cluster uses.
type top struct {
	client  clients.Cluster
	request *api.GetUsageRequest
	order   string
	last    *api.GetUsageResponse // nil: none yet
	tcp     tcpServices
}

// notes returns a line for each thing that the tables of a measurement leave out.
func (t *top) notes(ctx context.Context, l *load.Load) ([]string, error) {
	asleep, err := asleepNote(ctx, t.client, t.target())
	if err != nil {
		return nil, err
	}
	var requested []string
	for _, s := range l.Services {
		if s.Requests > 0 {
			requested = append(requested, s.Service)
		}
	}
	onlyConnections, err := t.tcp.note(ctx, t.client, requested)
	return slices.DeleteFunc([]string{asleep, onlyConnections}, func(note string) bool { return note == "" }), err
}

// target returns the stack or service that is measured, or "" for the whole cluster.
func (t *top) target() string { return cmp.Or(t.request.Service, t.request.Stack) }

// next returns what was used since the last call, or nil if there was none.
func (t *top) next(ctx context.Context) (*load.Load, error) {
	r, err := clients.Call(ctx, t.client.GetUsage, t.request)
	if err != nil {
		return nil, err
	}
	last := t.last
	t.last = r
	if last == nil {
		return nil, nil
	}
	l := load.Between(last, r)
	sortLoad(l, t.order)
	return l, nil
}

// measure returns what is used in one second.
func (t *top) measure(ctx context.Context) (*load.Load, error) {
	if _, err := t.next(ctx); err != nil {
		return nil, err
	}
	if !wake.Sleep(ctx, topEvery) {
		return nil, ctx.Err()
	}
	return t.next(ctx)
}
