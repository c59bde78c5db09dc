package cluster

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/local"
	"orch/engine/api"
	"orch/engine/membership/datadir"
	"orch/engine/security/ca"
	"orch/internal/sizelimit"
)

// hostCommand returns the hidden commands that `orch bootstrap` and ssh contexts run on a host.
func hostCommand() *cobra.Command {
	var dir string
	cmd := &cobra.Command{
		Use: "host", Short: "Manage this host from other programs", Hidden: true,
		PersistentPreRunE: func(*cobra.Command, []string) error { return useHome(dir) },
	}
	cmd.PersistentFlags().StringVar(&dir, "dir", "", "data `folder` of this host (default $ORCH_HOME)")
	cmd.AddCommand(hostPrepare(), hostInit(), hostRestore(), hostInstall(), hostStatus(), hostLeave(), hostOperator(),
		hostStdio())
	return local.LinuxOnly(cmd)
}

// prepared is the output of `orch host prepare`.
type prepared struct {
	State     string `json:"state"` // new | founder | member
	NodeID    string `json:"node_id"`
	ClusterID string `json:"cluster_id,omitempty"`
	Role      string `json:"role,omitempty"`
	CSR       []byte `json:"csr"` // PKCS #10, DER
	Version   string `json:"version"`
}

func hostPrepare() *cobra.Command {
	o := &hostOptions{}
	cmd := &cobra.Command{
		Use: "prepare", Short: "Create this host's id and key, and print a certificate request", Args: cli.Exactly(),
		RunE: withDataDir(func(cmd *cobra.Command, dir string) error {
			f, err := datadir.Open(dir)
			if _, ok := errors.AsType[*datadir.InUseError](err); ok {
				f, err = datadir.Read(dir) // the daemon has the lock, as when bootstrap runs again
			}
			if err != nil {
				return err
			}
			defer f.Close()
			keys, err := f.Keys()
			if err != nil {
				return err
			}
			m := f.Membership()
			p := prepared{
				State: "new", NodeID: f.ID, ClusterID: m.GetClusterId(), Role: m.GetRole(), Version: cli.Version,
			}
			switch {
			case keys.Authority != nil:
				p.State = "founder"
			case m != nil:
				p.State = "member"
			}
			if p.CSR, err = ca.Request(keys.Node); err != nil {
				return err
			}
			if m == nil && o.advertise != "" {
				if err := o.complete(""); err != nil {
					return err
				}
				if err := f.SetSettings(o.settings()); err != nil {
					return err
				}
			}
			return json.NewEncoder(cmd.OutOrStdout()).Encode(p)
		}),
	}
	o.flags(cmd)
	return cmd
}

func hostInit() *cobra.Command {
	o := &hostOptions{}
	var cluster string
	cmd := &cobra.Command{
		Use: "init", Short: "Create a cluster with this host as the first engine, without starting it",
		Args: cli.Exactly(),
		RunE: func(*cobra.Command, []string) error {
			if err := o.complete(""); err != nil {
				return err
			}
			dir, err := clients.DataDir()
			if err != nil {
				return err
			}
			m := membership(dir)
			if m != nil && m.ClusterName == cluster && m.Name == o.name {
				return nil // an earlier run has created it
			}
			return o.prepare(dir, func(f *datadir.Folder) error {
				return local.Create(f, cluster, o.name, o.advertise)
			})
		},
	}
	o.flags(cmd)
	cmd.Flags().StringVar(&cluster, "cluster", "orch", "`name` of the cluster")
	return cmd
}

func hostInstall() *cobra.Command {
	return &cobra.Command{
		Use: "install", Short: "Save a membership (JSON) from standard input", Args: cli.Exactly(),
		RunE: withDataDir(func(cmd *cobra.Command, dir string) error {
			b, err := sizelimit.Text.Read("standard input", cmd.InOrStdin())
			if err != nil {
				return err
			}
			m := &api.Membership{}
			if err := protojson.Unmarshal(b, m); err != nil {
				return fmt.Errorf("standard input is not a membership: %w", err)
			}
			f, err := datadir.Open(dir)
			if err != nil {
				return err
			}
			defer f.Close()
			if old := f.Membership(); old != nil && old.ClusterId != m.ClusterId {
				return fmt.Errorf("this host is already in cluster %q, as node %q", old.ClusterName, old.Name)
			}
			if m.NodeId != f.ID {
				return fmt.Errorf("this membership is for node %s; this host is %s", m.NodeId, f.ID)
			}
			return f.SetMembership(m)
		}),
	}
}

func hostStatus() *cobra.Command {
	return &cobra.Command{
		Use: "status", Short: "Print the status of this host's daemon (JSON)", Args: cli.Exactly(),
		RunE: withDataDir(func(cmd *cobra.Command, dir string) error {
			s, err := clients.WaitForDaemon(cmd.Context(), dir, func(*api.HostStatus) bool { return true })
			if errors.Is(err, clients.ErrNoCluster) {
				return fmt.Errorf("no orch runs on this host with its data in %s", dir)
			}
			if err != nil {
				return err
			}
			return cli.PrintMessage(cmd, s)
		}),
	}
}

func hostLeave() *cobra.Command {
	o := &leaveOptions{}
	cmd := &cobra.Command{
		Use: "leave", Short: "Stop this host's tasks and remove it from its cluster", Args: cli.Exactly(),
		RunE: withDataDir(o.leave),
	}
	o.flags(cmd)
	return cmd
}

func hostOperator() *cobra.Command {
	var name, role string
	cmd := &cobra.Command{
		Use: "operator", Short: "Sign an operator's certificate request (base64 DER on standard input)",
		Args: cli.Exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			b, err := sizelimit.Text.Read("standard input", cmd.InOrStdin())
			if err != nil {
				return err
			}
			csr, err := base64.StdEncoding.DecodeString(strings.TrimSpace(string(b)))
			if err != nil {
				return fmt.Errorf("the request is not base64: %w", err)
			}
			client, _, err := clients.ConnectLocal(cmd.Context())
			if err != nil {
				return err
			}
			request := &api.AddOperatorRequest{Name: name, Role: role, Csr: csr}
			r, err := clients.Call(cmd.Context(), client.AddOperator, request)
			if err != nil {
				return err
			}
			return cli.PrintMessage(cmd, r)
		},
	}
	cmd.Flags().StringVar(&name, "name", "", "the operator's `name`")
	cmd.Flags().StringVar(&role, "role", "admin", "admin, deploy or view")
	return cmd
}
