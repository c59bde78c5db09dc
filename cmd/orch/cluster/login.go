package cluster

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/internal/sizelimit"
)

func loginCommand() *cobra.Command {
	var name, rule string
	var noBrowser, ci bool
	cmd := &cobra.Command{
		Use: "login [FILE]", Short: "Log in to a cluster with your company's account", Args: cli.UpTo(1),
		Long: `Log in to a cluster in your browser. The first time, this needs the file that
an admin writes with ` + "`orch cluster login file`" + `. Later, ` + "`orch login`" + ` renews the
login of the context in use.

With --ci, a job of GitHub Actions or GitLab CI logs in for an hour with its ID
token, if a rule of ` + "`orch cluster trust`" + ` admits it. On GitHub, the job needs the
permission id-token: write. On GitLab, it declares the token ORCH_ID_TOKEN, with
the file's ci_audience as its aud.`,
		Example: "  orch login prod.orch-login.json\n  orch login\n  orch login --ci prod.orch-login.json",
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if rule != "" && !ci {
			return cli.Exit(2, "orch: --rule needs --ci")
		}
		saved, name, err := loginContext(args, name)
		if err != nil {
			return err
		}
		info, err := saved.ParseLogin()
		if err != nil {
			return err
		}
		target := clients.EnginesTarget(name, info.ClusterName, info.Engines)
		cli.Announce(cmd, target.Line(), target.Place())
		client, err := clients.Anonymous(info)
		if err != nil {
			return err
		}
		var creds *api.OperatorCredentials
		var key []byte
		if ci {
			creds, key, err = loginAsJob(cmd.Context(), client, info.CiAudience, rule)
		} else {
			creds, key, err = loginAsPerson(cmd, client, info.Settings, noBrowser)
		}
		if err != nil {
			return err
		}
		c, err := clients.NewContext(creds, key)
		if err != nil {
			return err
		}
		c.Login = saved.Login
		if err := saveLogin(cmd, name, c); err != nil {
			return err
		}
		if creds.Note != "" {
			fmt.Fprintf(cmd.ErrOrStderr(), "Note: %s\n", creds.Note)
		}
		switched, err := clients.SwitchContext(name)
		fmt.Fprint(cmd.ErrOrStderr(), switched)
		return cli.Report(cmd, err, "You are logged in to %s; your role is %s. Commands use the context %s.",
			info.ClusterName, creds.Role, name)
	}
	cmd.Flags().StringVar(&name, "name", "", "`name` of the context (default: the cluster's name)")
	cmd.Flags().BoolVar(&noBrowser, "no-browser", false, "only print the address to open")
	cmd.Flags().BoolVar(&ci, "ci", false, "log in as the CI job that runs this command")
	cmd.Flags().StringVar(&rule, "rule", "", "`name` of the trust rule to use, if several admit the job")
	return cmd
}

// saveLogin saves the context of a login. It keeps a key that it replaces, unless another login can renew that one.
func saveLogin(cmd *cobra.Command, name string, c *clients.Context) error {
	if old, err := clients.ReadContext(name); err == nil && len(old.Login) == 0 {
		if err := keepReplaced(cmd, name, c); err != nil {
			return err
		}
	}
	return clients.WriteContext(name, c)
}

// loginAsPerson logs in through the browser, and returns the credentials and their key.
func loginAsPerson(
	cmd *cobra.Command, cluster clients.Cluster, s *api.LoginSettings, noBrowser bool,
) (*api.OperatorCredentials, []byte, error) {
	if s == nil {
		return nil, nil, errors.New("this login file is only for CI jobs, which use `orch login --ci FILE`")
	}
	login, back, err := inBrowser(cmd, s, noBrowser)
	if err != nil {
		return nil, nil, err
	}
	creds, err := login.finish(cmd.Context(), cluster, back)
	return creds, login.key, err
}

// loginContext returns the context to log in with, from a file or else the one in use, and the name to save it under.
// name is the value of --name.
func loginContext(args []string, name string) (*clients.Context, string, error) {
	if len(args) == 0 {
		current, err := clients.CurrentContext()
		if err != nil {
			return nil, "", err
		}
		name = cmp.Or(name, current)
		if name == "" {
			return nil, "", cli.Exit(2, "orch: name the file that `orch cluster login file` wrote: orch login FILE")
		}
		c, err := clients.ReadContext(name)
		return c, name, err
	}
	b, err := sizelimit.Text.ReadText(args[0])
	if err != nil {
		return nil, "", fmt.Errorf("cannot read the file: %w", err)
	}
	c := &clients.Context{}
	if err := json.Unmarshal(b, c); err != nil {
		return nil, "", fmt.Errorf("%s was not written by `orch cluster login file`", args[0])
	}
	info, err := c.ParseLogin()
	if err == nil {
		name = cmp.Or(name, info.ClusterName)
	}
	return c, name, err
}

// loginTimeout is how long an operator may take at the provider.
const loginTimeout = 5 * time.Minute

// inBrowser has the operator log in at the provider, and returns the query that the browser comes back with, to a
// loopback address as in RFC 8252.
func inBrowser(cmd *cobra.Command, s *api.LoginSettings, noBrowser bool) (*providerLogin, url.Values, error) {
	ctx, cancel := context.WithTimeout(cmd.Context(), loginTimeout)
	defer cancel()
	redirect, err := url.Parse(s.Redirect)
	if err != nil {
		return nil, nil, err // an engine has checked it
	}
	l, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", redirect.Port()))
	if err != nil {
		return nil, nil, fmt.Errorf("cannot wait for the browser: %w", err)
	}
	redirect.Host = fmt.Sprintf("%s:%d", redirect.Hostname(), l.Addr().(*net.TCPAddr).Port)
	state, back := rand.Text(), make(chan url.Values, 1)
	server := &http.Server{ReadHeaderTimeout: 10 * time.Second, Handler: callbackHandler(redirect, state, back)}
	go func() { _ = server.Serve(l) }() // ends with Close
	defer server.Close()
	login, err := startLogin(ctx, s, redirect.String(), state)
	if err != nil {
		return nil, nil, err
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "Log in at\n%s\n", login.address)
	if !noBrowser {
		cli.OpenBrowser(login.address)
	}
	select {
	case <-ctx.Done():
		return nil, nil, errors.New("the login was not completed")
	case query := <-back:
		return login, query, nil
	}
}

// callbackHandler receives the browser when it returns from the provider, and sends its query to back.
// It ignores requests without this login's state, which any web page could have made.
func callbackHandler(redirect *url.URL, state string, back chan<- url.Values) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != redirect.Path || r.URL.Query().Get("state") != state {
			http.NotFound(w, r)
			return
		}
		const done = "You can close this page and return to the terminal.\n"
		w.Header().Set("Content-Length", fmt.Sprint(len(done)))
		fmt.Fprint(w, done)
		_ = http.NewResponseController(w).Flush() // before the server is closed
		select {
		case back <- r.URL.Query():
		default: // the page was reloaded
		}
	}
}
