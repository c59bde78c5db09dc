package manage

import (
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/term"
	"orch/engine/api"
	"orch/internal/sizelimit"
)

// routeFlags are the flags of `orch route settings`.
type routeFlags struct {
	httpPort, httpsPort                  uint32
	publicHTTP, publicHTTPS              uint32
	cas, proxies                         []string
	roots, keyID, macFile, email, output string
	dns                                  dnsFlags
	tracing                              api.Tracing
}

func routeSettings() *cobra.Command {
	var f routeFlags
	cmd := &cobra.Command{
		Use: "settings", Short: "Show or change the ports, CAs and trusted proxies for routes", Args: cli.Exactly(),
		Long: `Show how the cluster serves routes, or change it with flags.

CAs are tried in the order of --ca, which replaces the whole list. --ca-roots
and --eab-* belong to the last --ca, or to the only CA; the others keep theirs.
Using a CA means that you accept its terms of service.

CAs verify wildcards, such as *.example.com, with a TXT record. The cluster
creates and removes the record through --dns-server or --dns-exec, and then uses
the same method for other names. The command runs on an engine as
` + "`COMMAND present|cleanup RECORD VALUE`" + `, like lego's "exec" provider.`,
		Example: `  orch route settings --email ops@example.com
  orch route settings --ca https://ca.internal/acme/directory --ca-roots ca.pem
  orch route settings --dns-server ns1.example.com --dns-key-file orch.key`,
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		request, err := f.request(cmd)
		if err != nil {
			return err
		}
		return clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, _ []string) error {
			r, err := clients.Call(cmd.Context(), client.GetRouteSettings, &api.GetRouteSettingsRequest{})
			if err != nil {
				return err
			}
			if request != nil {
				if err := f.addCADetails(request, r.Settings); err != nil {
					return err
				}
				if r, err = clients.Call(cmd.Context(), client.SetRouteSettings, request); err != nil {
					return err
				}
				if f.isPublicPortIgnored(r.Settings) {
					return errors.New("the cluster's engines are too old for public ports: run `orch upgrade`")
				}
			}
			if f.output == "json" {
				return cli.PrintMessage(cmd, r)
			}
			return printRouteSettings(cmd, r)
		})(cmd, args)
	}
	flags := cmd.Flags()
	flags.Uint32Var(&f.httpPort, "http-port", 0, "`port` on every node for http:// requests (default 80)")
	flags.Uint32Var(&f.httpsPort, "https-port", 0, "`port` on every node for https:// requests (default 443)")
	flags.Uint32Var(&f.publicHTTP, "public-http-port", 0,
		"`port` in http:// URLs, if a load balancer forwards it to --http-port; 0 unsets it")
	flags.Uint32Var(&f.publicHTTPS, "public-https-port", 0,
		"`port` in https:// URLs, if a load balancer forwards it to --https-port; 0 unsets it")
	flags.StringArrayVar(&f.cas, "ca", nil, "`URL` of a CA's ACME directory; repeat it to add fallback CAs")
	flags.StringVar(&f.roots, "ca-roots", "", "`file` with the root certificates that verify the CA's server, PEM")
	flags.StringVar(&f.keyID, "eab-key-id", "", "`id` of the external account binding that the CA asks for")
	flags.StringVar(&f.macFile, "eab-hmac-key-file", "", "`file` with the HMAC key of the external account binding, "+
		"as the CA shows it")
	flags.StringVar(&f.email, "email", "", "email `address` where CAs can contact you")
	flags.StringArrayVar(&f.proxies, "trusted-proxy", nil,
		"`address` or network of a load balancer whose X-Forwarded-For is trusted; may be repeated; \"\" for none")
	flags.StringVar(&f.tracing.Url, "traces", "",
		"`URL` of an OpenTelemetry collector that receives request spans over OTLP/HTTP; \"\" for none")
	flags.Uint32Var(&f.tracing.Percent, "traces-percent", 1, "`percentage` of the requests that start a trace")
	f.dns.add(cmd)
	cli.OutputFlag(cmd, &f.output)
	return cmd
}

// isPublicPortIgnored reports whether the stored settings lack a public port that was given. Older engines drop them.
func (f *routeFlags) isPublicPortIgnored(stored *api.RouteSettings) bool {
	lacksHTTP := f.publicHTTP > 0 && stored.PublicHttpPort == 0
	lacksHTTPS := f.publicHTTPS > 0 && stored.PublicHttpsPort == 0
	return lacksHTTP || lacksHTTPS
}

// request returns the change that the flags ask for, or nil without any.
func (f *routeFlags) request(cmd *cobra.Command) (*api.SetRouteSettingsRequest, error) {
	r := &api.SetRouteSettingsRequest{}
	changed := false
	// set reports whether a flag was given, and notes in changed that there is something to send.
	set := func(name string) bool {
		changed = changed || cmd.Flags().Changed(name)
		return cmd.Flags().Changed(name)
	}
	if set("http-port") {
		r.HttpPort = &f.httpPort
	}
	if set("https-port") {
		r.HttpsPort = &f.httpsPort
	}
	if set("public-http-port") {
		r.PublicHttpPort = &f.publicHTTP
	}
	if set("public-https-port") {
		r.PublicHttpsPort = &f.publicHTTPS
	}
	if set("email") {
		r.Email = &f.email
	}
	if set("trusted-proxy") {
		r.SetTrustedProxies = true
		for _, p := range f.proxies {
			if p != "" {
				r.TrustedProxies = append(r.TrustedProxies, p)
			}
		}
	}
	if set("traces") {
		r.Tracing = &f.tracing
	} else if set("traces-percent") {
		return nil, cli.Exit(2, "orch: --traces-percent needs --traces URL")
	}
	if set("ca") {
		for _, url := range f.cas {
			r.Directories = append(r.Directories, &api.AcmeDirectory{Url: url})
		}
	}
	if set("ca-roots") || set("eab-key-id") || set("eab-hmac-key-file") {
		if (f.keyID == "") != (f.macFile == "") {
			return nil, cli.Exit(2, "orch: an external account binding needs both --eab-key-id and --eab-hmac-key-file")
		}
	}
	var err error
	if r.Dns, err = f.dns.settings(cmd); err != nil {
		return nil, err
	}
	if !changed && r.Dns == nil {
		return nil, nil
	}
	return r, nil
}

// addCADetails adds --ca-roots and --eab-* to the CA that they belong to.
func (f *routeFlags) addCADetails(r *api.SetRouteSettingsRequest, current *api.RouteSettings) error {
	if f.roots == "" && f.keyID == "" {
		return nil
	}
	if len(r.Directories) == 0 {
		if len(current.Directories) > 1 {
			return cli.Exit(2, "orch: there are several CAs: repeat --ca for each, ending with the one that "+
				"--ca-roots or --eab-* applies to")
		}
		r.Directories = []*api.AcmeDirectory{{Url: current.Directories[0].Url}}
	}
	d := r.Directories[len(r.Directories)-1]
	if f.roots != "" {
		b, err := sizelimit.Text.ReadFile(f.roots)
		if err != nil {
			return fmt.Errorf("cannot read the root certificates: %w", err)
		}
		d.Roots = strings.TrimPrefix(string(b), "\ufeff")
	}
	if f.keyID != "" {
		b, err := sizelimit.Text.ReadText(f.macFile)
		if err != nil {
			return fmt.Errorf("cannot read the HMAC key: %w", err)
		}
		// CAs show it as base64url, some as base64.
		text := strings.NewReplacer("+", "-", "/", "_", "=", "").Replace(strings.TrimSpace(string(b)))
		if d.MacKey, err = base64.RawURLEncoding.DecodeString(text); err != nil || len(d.MacKey) == 0 {
			return fmt.Errorf("%s has no HMAC key: it should be one line of base64", f.macFile)
		}
		d.KeyId = f.keyID
	}
	return nil
}

func printRouteSettings(cmd *cobra.Command, m *api.RouteSettingsStatus) error {
	s := m.Settings
	t := term.NewColumns(cmd.OutOrStdout())
	t.Row("http port", fmt.Sprint(s.HttpPort))
	t.Row("https port", fmt.Sprint(s.HttpsPort))
	if s.PublicHttpPort > 0 {
		t.Row("public http port", fmt.Sprint(s.PublicHttpPort))
	}
	if s.PublicHttpsPort > 0 {
		t.Row("public https port", fmt.Sprint(s.PublicHttpsPort))
	}
	for _, d := range s.Directories {
		notes := []string{"no account yet"}
		for _, i := range m.Issuers {
			if i.Id != d.Url {
				continue
			}
			switch {
			case i.Account != "":
				notes[0] = "account " + i.Account
			case i.Failure != nil:
				notes[0] = "no account: " + i.Failure.Reason
			}
		}
		if d.Roots != "" {
			notes = append(notes, "own root certificates")
		}
		if d.KeyId != "" {
			notes = append(notes, "external account "+d.KeyId)
		}
		t.Row("CA", d.Url, strings.Join(notes, ", "))
	}
	t.Row("DNS", dnsText(s.Dns))
	t.Row("e-mail", s.Email)
	t.Row("trusted proxies", strings.Join(s.TrustedProxies, " "))
	if s.Tracing != nil {
		t.Row("traces", fmt.Sprintf("%s, %d %% of the requests", s.Tracing.Url, s.Tracing.Percent))
	}
	return t.Flush()
}
