package manage

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
)

const (
	// responseTimeout is how long an address may take to answer.
	responseTimeout = 5 * time.Second
	// maxParallelSites is how many host names are checked at once.
	maxParallelSites = 16
)

func routeCheck() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use: "check [HOST]", Short: "Check DNS, HTTP and HTTPS for routes", Args: cli.UpTo(1),
		Long: `Check from this machine, for one hostname or all, that DNS points to nodes of
the cluster, and that these addresses respond over HTTP, and over HTTPS with the
right certificate. Also report nodes that can't listen on these ports. Exits
with 0 if all checks pass, and with 1 if any fail; each failed check shows the
cause and what to do. A failing renewal is shown too, but the check passes for
as long as the certificate is valid.`,
	}
	cmd.RunE = clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
		sites, err := fetchSites(cmd.Context(), client, args)
		if err != nil {
			return err
		}
		e, err := fetchEdge(cmd.Context(), client)
		if err != nil {
			return err
		}
		e.probeSites(cmd.Context(), sites)
		all := e.closedPorts()
		for _, s := range sites {
			all = append(all, e.findings(s, time.Now())...)
		}
		if err := printFindings(cmd, output, all); err != nil {
			return err
		}
		wrong := 0
		for _, f := range all {
			if !f.OK {
				wrong++
			}
		}
		if wrong > 0 {
			return cli.Exit(1, fmt.Sprintf("orch: %d of %d checks failed", wrong, len(all)))
		}
		return nil
	})
	cli.OutputFlag(cmd, &output)
	return cmd
}

func printFindings(cmd *cobra.Command, output string, all []routeFinding) error {
	if output == "json" {
		return cli.PrintJSON(cmd, all)
	}
	t := &cli.Table{Header: []string{"HOST", "TO", "WHAT", "", "FOUND"}}
	for _, f := range all {
		mark := "ok"
		if !f.OK {
			mark = "WRONG"
		}
		t.Add(f.Host, f.Address, f.What, mark, f.Text)
	}
	return t.Print(cmd, output)
}

// fetchSites returns the host names of routes, or the one that args name.
func fetchSites(ctx context.Context, client clients.Cluster, args []string) (all []site, err error) {
	routes, err := fetchRoutes(ctx, client, nil)
	if err != nil {
		return nil, err
	}
	for _, r := range routes { // in the order of their names
		if len(args) > 0 && !strings.EqualFold(r.Host, args[0]) {
			continue
		}
		if len(all) == 0 || all[len(all)-1].host != r.Host {
			all = append(all, site{host: r.Host})
		}
		s := &all[len(all)-1]
		s.routes = append(s.routes, r)
	}
	if len(all) == 0 && len(args) > 0 {
		return nil, fmt.Errorf("there is no route for %q; `orch route ls` lists them", args[0])
	}
	return all, nil
}

func fetchEdge(ctx context.Context, client clients.Cluster) (edge, error) {
	nodes, err := clients.Call(ctx, client.ListNodes, &api.ListNodesRequest{})
	if err != nil {
		return edge{}, err
	}
	settings, err := clients.Call(ctx, client.GetRouteSettings, &api.GetRouteSettingsRequest{})
	if err != nil {
		return edge{}, err
	}
	lookup, cancel := context.WithTimeout(ctx, responseTimeout)
	defer cancel()
	public := map[string][]string{}
	for _, n := range nodes.Nodes {
		if host := n.PublicAddress.GetHost(); host != "" {
			public[n.Id], _ = net.DefaultResolver.LookupHost(lookup, host) // the findings show an unknown address
		}
	}
	s := settings.Settings
	return edge{
		nodes: nodes.Nodes, http: s.HttpPort, https: s.HttpsPort, public: public,
		publicHTTP: s.PublicHttpPort, publicHTTPS: s.PublicHttpsPort,
	}, nil
}

// probeSites resolves the names of sites, and connects to their addresses.
func (e edge) probeSites(ctx context.Context, sites []site) {
	var work sync.WaitGroup
	defer work.Wait()
	semaphore := make(chan struct{}, maxParallelSites)
	for i := range sites {
		semaphore <- struct{}{}
		work.Go(func() {
			defer func() { <-semaphore }()
			e.probeSite(ctx, &sites[i])
		})
	}
}

func (e edge) probeSite(ctx context.Context, s *site) {
	lookup, cancel := context.WithTimeout(ctx, responseTimeout)
	defer cancel()
	addresses, err := net.DefaultResolver.LookupNetIP(lookup, "ip", s.probeName())
	var unknown *net.DNSError
	s.lookup = err
	if errors.As(err, &unknown) && unknown.IsNotFound {
		s.lookup = nil // DNS has responded: the name has no address
	}
	s.addresses = make([]seenAddress, len(addresses))
	var work sync.WaitGroup
	defer work.Wait()
	for i, a := range addresses {
		seen := &s.addresses[i]
		seen.address, seen.plain = a.Unmap().String(), s.isPlainHTTP()
		httpPort, httpsPort := e.ports(seen.address)
		work.Go(func() { seen.probeHTTP(ctx, s.probeName(), httpPort) })
		if !seen.plain {
			work.Go(func() { seen.probeHTTPS(ctx, s.probeName(), httpsPort) })
		}
	}
}

// probeHTTP sends a request for a host name to an address.
func (s *seenAddress) probeHTTP(ctx context.Context, host string, port uint32) {
	ctx, cancel := context.WithTimeout(ctx, responseTimeout)
	defer cancel()
	c, err := (&net.Dialer{}).DialContext(ctx, "tcp", hostPort(s.address, port))
	if err != nil {
		s.http = err
		return
	}
	defer c.Close()
	// The request uses this connection, so that a closed port can be told from a service that doesn't respond.
	transport := &http.Transport{DisableKeepAlives: true, DialContext: func(
		context.Context, string, string,
	) (net.Conn, error) {
		return c, nil
	}}
	request, err := http.NewRequestWithContext(ctx, http.MethodHead, "http://"+host+"/", nil)
	if err != nil {
		s.response = err
		return
	}
	r, err := transport.RoundTrip(request)
	if err != nil {
		s.response = err
		return
	}
	s.status = r.StatusCode
	_ = r.Body.Close() // the response to HEAD has none
}

// probeHTTPS gets the certificates that an address presents for a host name.
func (s *seenAddress) probeHTTPS(ctx context.Context, host string, port uint32) {
	ctx, cancel := context.WithTimeout(ctx, responseTimeout)
	defer cancel()
	// The certificate is compared with the cluster's afterwards: its CA need not be trusted here.
	settings := &tls.Config{ServerName: host, InsecureSkipVerify: true}
	c, err := (&net.Dialer{}).DialContext(ctx, "tcp", hostPort(s.address, port))
	if err != nil {
		s.https = err
		return
	}
	defer c.Close()
	secure := tls.Client(c, settings)
	s.handshake = secure.HandshakeContext(ctx)
	s.chain = secure.ConnectionState().PeerCertificates
}
