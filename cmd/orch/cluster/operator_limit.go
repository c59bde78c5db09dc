package cluster

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/security/grants"
	"orch/internal/bytesize"
	"orch/internal/span"
)

// limitFlags are the flags of `orch operator limit`.
type limitFlags struct {
	hosts  []string
	memory string
	stacks uint32
	ttl    time.Duration
}

// anyHost is the value of --hosts that removes the limit.
const anyHost = "any"

// request returns the changes of the flags that were given.
func (f *limitFlags) request(isSet func(flag string) bool) (*api.ChangeAllowanceRequest, error) {
	m := &api.ChangeAllowanceRequest{Hosts: f.hosts, SetHosts: isSet("hosts")}
	if m.SetHosts && len(f.hosts) == 0 { // such as an unset variable of a script
		return nil, cli.Exit(2, "orch: --hosts is empty: give hostnames, or any to remove the limit")
	}
	if slices.Contains(f.hosts, anyHost) {
		m.Hosts = nil
		if len(f.hosts) > 1 {
			return nil, cli.Exit(2, "orch: --hosts any removes the limit, so it can't be combined with hostnames")
		}
	}
	if isSet("memory") {
		bytes, ok := parseSize(f.memory)
		if !ok {
			return nil, cli.Exit(2, fmt.Sprintf("orch: --memory %s: give a size such as 512Mi or 4Gi, or 0", f.memory))
		}
		m.Memory = &bytes
	}
	if isSet("stacks") {
		m.Stacks = &f.stacks
	}
	if isSet("ttl") {
		m.Ttl = durationpb.New(f.ttl)
	}
	if grants.Describe(m) == "" {
		return nil, cli.Exit(2, "orch: `orch operator limit` needs --hosts, --memory, --stacks or --ttl; "+
			"`orch operator inspect` shows the limits")
	}
	return m, nil
}

// parseSize returns the bytes of "0" or of a size such as "4Gi". "4G" means the same, as it does for Docker.
func parseSize(text string) (bytes int64, ok bool) {
	for i, unit := range []string{"K", "M", "G", "T"} {
		if number, has := strings.CutSuffix(strings.TrimSuffix(text, "i"), unit); has {
			n, err := strconv.ParseFloat(number, 64)
			n *= float64(int64(1) << (10 * (i + 1)))
			return int64(n), err == nil && n >= 1 && n <= 1<<60
		}
	}
	return 0, text == "0"
}

func operatorLimit() *cobra.Command {
	var f limitFlags
	cmd := &cobra.Command{
		Use: "limit NAME", Short: "Limit an operator's hostnames, memory and stacks", Args: cli.Exactly("a name"),
		Long: `Set limits for an operator who is limited to stacks. Limits that you don't name
stay as they are, and 0 (or --hosts any) removes one. They apply to new
releases; stacks that are running aren't changed.

` + holderHelp,
		Example: `  orch operator limit ci --hosts 'shop.example.com,*.shop.example.com'
  orch operator limit previews --memory 8Gi --stacks 10 --ttl 72h`,
	}
	cmd.RunE = clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
		request, err := f.request(cmd.Flags().Changed)
		if err != nil {
			return err
		}
		request.Holder = args[0]
		r, err := clients.Call(cmd.Context(), client.ChangeAllowance, request)
		if err != nil {
			return err
		}
		return cli.Report(cmd, nil, "Limits of %s: %s.", r.Holder, describeLimits(r))
	})
	flags := cmd.Flags()
	flags.StringSliceVar(&f.hosts, "hosts", nil,
		"`hostnames` that its routes may use, separated by commas; * stands for any text")
	flags.StringVar(&f.memory, "memory", "", "`size` of the memory that all tasks of its stacks may use together")
	flags.Uint32Var(&f.stacks, "stacks", 0, "maximum `number` of its stacks")
	flags.DurationVar(&f.ttl, "ttl", 0, "require its stacks to have a ttl of at most this `time`")
	return cmd
}

// describeLimits returns the limits of an allowance, such as "8 GiB of memory; 10 stacks", or "none".
func describeLimits(a *api.Allowance) string {
	var all []string
	if len(a.Hosts) > 0 {
		all = append(all, cli.Plural(len(a.Hosts), "hostname")+" "+strings.Join(a.Hosts, ", "))
	}
	if a.Memory > 0 {
		all = append(all, bytesize.Format(a.Memory)+" of memory")
	}
	if a.Stacks > 0 {
		all = append(all, cli.Counted(int(a.Stacks), "stack"))
	}
	if a.Ttl != nil {
		all = append(all, "a ttl of at most "+span.Format(a.Ttl.AsDuration()))
	}
	if len(all) == 0 {
		return "none"
	}
	return strings.Join(all, "; ")
}
