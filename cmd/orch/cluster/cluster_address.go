package cluster

import (
	"errors"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/local"
	"orch/engine/api"
	"orch/engine/membership/datadir"
)

func clusterAdvertise() *cobra.Command {
	var auto bool
	cmd := &cobra.Command{
		Use: "advertise {ADDRESS | --auto}", Short: "Change the address at which others reach this host",
		Args: cli.UpTo(1),
		Long: `Change the IP address or name at which other hosts reach this one. Its ports
stay the same, and its tasks keep running.

An address that you chose stays until you change it, even if the host loses it;
` + "`orch doctor`" + ` reports that. With --auto, orch guesses the address, and
guesses again whenever the host loses it.`,
		Example: "  orch cluster advertise 10.0.0.21\n  orch cluster advertise --auto",
		RunE: func(cmd *cobra.Command, args []string) error {
			if auto == (len(args) == 1) {
				return cli.Exit(2, "orch: `orch cluster advertise` needs either an address or --auto")
			}
			request := &api.AdvertiseRequest{}
			var address string
			var err error
			if !auto {
				if request.Host, err = api.ParseHost(args[0]); err != nil {
					return cli.Exit(2, "orch: "+err.Error())
				}
			}
			err = onHost(func(host clients.Host) error {
				r, err := clients.Call(cmd.Context(), host.Advertise, request)
				if err == nil {
					address = r.Address
				}
				return err
			}, func(f *datadir.Folder) (err error) {
				address, err = local.Advertise(f, request.Host)
				return err
			})
			return cli.Report(cmd, err, "This host advertises %s. `orch network check` shows whether others reach it.",
				address)
		},
	}
	cmd.Flags().BoolVar(&auto, "auto", false, "guess the address, now and whenever the host loses it")
	return cmd
}

func clusterReconnect() *cobra.Command {
	return &cobra.Command{
		Use: "reconnect HOST[:PORT]", Short: "Connect this worker to an engine at a new address",
		Args: cli.Exactly("the address of an engine"),
		Long: `Connect this worker to an engine of its cluster at a new address. That is only
needed if the worker knows no current address of any engine and they can't reach
it either: it is behind NAT, its own address changed too, or the cluster was
restored on another host. Tasks keep running.`,
		Example: "  orch cluster reconnect 10.0.0.21",
		RunE: func(cmd *cobra.Command, args []string) error {
			address := withPort(args[0])
			err := onHost(func(host clients.Host) error {
				_, err := clients.Call(cmd.Context(), host.Reconnect, &api.ReconnectRequest{Address: address})
				return err
			}, func(f *datadir.Folder) error { return local.Reconnect(cmd.Context(), f, address) })
			return cli.Report(cmd, err, "This host connects to its cluster through the engine at %s.", address)
		},
	}
}

// onHost changes this host's node through its daemon or, if that isn't running, in its data folder.
func onHost(running func(clients.Host) error, stopped func(*datadir.Folder) error) error {
	dir, err := clients.DataDir()
	if err != nil {
		return err
	}
	if membership(dir) == nil {
		return errors.New("this host is in no cluster: run the command on the node's host")
	}
	if clients.IsDaemonRunning(dir) {
		_, host := clients.SocketClients(dir)
		if err = running(host); connect.CodeOf(err) == connect.CodeUnimplemented {
			return errors.New("the orch that runs on this host is too old for this: upgrade it first")
		}
		return err
	}
	f, err := datadir.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	return stopped(f)
}
