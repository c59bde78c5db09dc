package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"orch/cmd/internal/bootstrap"
	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/local"
	"orch/engine/api"
	"orch/engine/membership/datadir"
)

// defaultPort is the port of an engine.
const defaultPort = "4747"

// hostOptions are the flags of commands that make this host a node.
type hostOptions struct {
	name, advertise, listen string
	foreground, noUnit      bool
	restores                bool   // `orch bootstrap` is likely to follow
	guessed                 bool   // orch, not the operator, has determined advertise
	others                  string // other candidates for the address to advertise
}

func (o *hostOptions) flags(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&o.name, "name", "", "`name` of this node (default its hostname)")
	flags.StringVar(&o.advertise, "advertise", "",
		"`HOST[:PORT]` where other hosts reach this one (default its address, port "+defaultPort+")")
	flags.StringVar(&o.listen, "listen", "",
		"`address` to listen on as an engine (default all, with the port of --advertise)")
	flags.BoolVar(&o.foreground, "foreground", false, "stay in the foreground instead of starting a daemon")
	flags.BoolVar(&o.noUnit, "no-unit", false, "don't install the systemd unit that starts orch at boot")
}

// complete sets defaults and checks the flags. peer is the address of an engine of the cluster, or "" for its first
// one.
func (o *hostOptions) complete(peer string) error {
	if o.name == "" {
		name, err := os.Hostname()
		if err != nil {
			return fmt.Errorf("cannot name this node: %w; use --name", err)
		}
		o.name = name
	}
	o.guessed = o.advertise == "" || os.Getenv(bootstrap.GuessedVariable) != ""
	if o.advertise == "" {
		var err error
		if o.advertise, o.others, err = local.GuessAddress(peer); err != nil {
			return err
		}
	}
	o.advertise = withPort(o.advertise)
	host, port, err := net.SplitHostPort(o.advertise)
	if err != nil || host == "" {
		return cli.Exit(2, fmt.Sprintf("orch: --advertise %q: want HOST or HOST:PORT", o.advertise))
	}
	if ip := net.ParseIP(host); ip != nil && ip.IsUnspecified() {
		return cli.Exit(2, fmt.Sprintf("orch: --advertise %s: other hosts can't reach that address; "+
			"use an address of this host", o.advertise))
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return cli.Exit(2, fmt.Sprintf("orch: --advertise %s: %q is not a port", o.advertise, port))
	}
	o.listen = cmp.Or(o.listen, net.JoinHostPort("", port))
	return nil
}

// withPort returns an address with the default port if it has none.
func withPort(address string) string {
	if _, _, err := net.SplitHostPort(address); err == nil {
		return address
	}
	return net.JoinHostPort(strings.Trim(address, "[]"), defaultPort)
}

// start makes this host a node with join, which writes its membership, and starts its daemon.
func (o *hostOptions) start(cmd *cobra.Command, join func(*datadir.Folder) error) error {
	dir, err := o.dataDir()
	if err != nil {
		return err
	}
	if err := o.prepare(dir, join); err != nil {
		return err
	}
	if o.foreground {
		return runDaemon(cmd.Context(), dir, false)
	}
	return o.startInBackground(cmd, dir)
}

// prepare makes this host a node with join, and writes its settings.
func (o *hostOptions) prepare(dir string, join func(*datadir.Folder) error) error {
	f, err := datadir.Open(dir)
	if err != nil {
		if m := membership(dir); errors.As(err, new(*datadir.InUseError)) && m != nil {
			return fmt.Errorf("this host is already in cluster %q, as node %q: `orch cluster leave` first",
				m.ClusterName, m.Name)
		}
		return err
	}
	defer f.Close()
	if m := f.Membership(); m != nil {
		return fmt.Errorf("this host is already in cluster %q, as node %q: `orch agent` runs it, "+
			"`orch cluster leave --force` forgets it", m.ClusterName, m.Name)
	}
	if err := join(f); err != nil {
		return err
	}
	return f.SetSettings(o.settings())
}

func (o *hostOptions) settings() datadir.Settings {
	return datadir.Settings{Listen: o.listen, Advertise: o.advertise, Guessed: o.guessed}
}

// membership returns the membership of the host of a data folder, or nil.
func membership(dir string) *api.Membership {
	f, err := datadir.Read(dir)
	if err != nil {
		return nil
	}
	return f.Membership()
}

// withDataDir returns the RunE of a command without arguments that works on this host's data folder.
func withDataDir(run func(cmd *cobra.Command, dir string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, _ []string) error {
		dir, err := clients.DataDir()
		if err != nil {
			return err
		}
		return run(cmd, dir)
	}
}
