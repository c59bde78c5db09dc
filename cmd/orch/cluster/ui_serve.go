package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"syscall"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/web"
	"orch/engine/api"
)

func uiServe() *cobra.Command {
	return &cobra.Command{
		Use: "serve PORT URL", Short: "Serve the web UI as a task of its stack", Hidden: true,
		Args: cli.Exactly("a port", "the web UI's URL"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := dropRoot(); err != nil {
				return fmt.Errorf("cannot drop root privileges: %w", err)
			}
			info, err := (&clients.Context{Login: []byte(os.Getenv("ORCH_LOGIN"))}).ParseLogin()
			if err != nil {
				return fmt.Errorf("ORCH_LOGIN is invalid: %w", err)
			}
			cluster, err := clients.Anonymous(info)
			if err != nil {
				return err
			}
			l, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", args[0]))
			if err != nil {
				return fmt.Errorf("cannot serve the web UI: %w; choose another --port", err)
			}
			p := uiLogins{cluster, info.Settings, args[1]}
			logins := web.Logins{Link: p.byLink, LinkCommand: "orch cluster ui link", HTTPS: true, IsProxied: true}
			if info.Settings != nil {
				logins.Account = p.byAccount
			}
			return web.Serve(cmd.Context(), l, logins)
		},
	}
}

// dropRoot continues as nobody, who can't read the keys of the engine on this host.
func dropRoot() error {
	const nobody = 65534
	if os.Geteuid() != 0 {
		return nil
	}
	return errors.Join(syscall.Setgroups(nil), syscall.Setgid(nobody), syscall.Setuid(nobody))
}

// uiLogins gets a certificate of its operator for each browser.
type uiLogins struct {
	cluster  clients.Cluster // without rights
	settings *api.LoginSettings
	address  string // of the web UI
}

func (p uiLogins) byLink(ctx context.Context, link string) (clients.Cluster, error) {
	key, csr, err := clients.NewKey()
	if err != nil {
		return nil, err
	}
	r, err := clients.Call(ctx, p.cluster.Login, &api.LoginRequest{LinkKey: link, Csr: csr})
	if err != nil {
		return nil, err
	}
	return clients.LoggedIn(r, key)
}

func (p uiLogins) byAccount(ctx context.Context, state string) (string, web.Finish, error) {
	login, err := startLogin(ctx, p.settings, p.address+web.CallbackPath, state)
	if err != nil {
		return "", nil, err
	}
	return login.address, func(ctx context.Context, back url.Values) (clients.Cluster, error) {
		creds, err := login.finish(ctx, p.cluster, back)
		if err != nil {
			return nil, err
		}
		return clients.LoggedIn(creds, login.key)
	}, nil
}
