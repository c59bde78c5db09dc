package docker

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/docker/docker/api/types/system"
	"golang.org/x/net/http/httpproxy"

	"orch/internal/dockerlogin"
	"orch/internal/registryhttp"
)

const (
	hubDomain   = "docker.io"
	hubRegistry = "registry-1.docker.io"
	// dialTimeout leaves time to ask Docker if only Docker can reach a registry.
	dialTimeout = 2 * time.Second
)

// registries is how a daemon reaches registries. The rules are those of github.com/moby/moby, daemon/pkg/registry.
type registries struct {
	info     system.Info
	certsDir string
}

func newRegistries(info system.Info) registries {
	dir := "/etc/docker/certs.d"
	if slices.Contains(info.SecurityOptions, "name=rootless") {
		configHome := cmp.Or(os.Getenv("XDG_CONFIG_HOME"), filepath.Join(dockerlogin.HomeDir(), ".config"))
		dir = filepath.Join(configHome, "docker", "certs.d")
	}
	return registries{info, dir}
}

// endpoint is a server that has a registry's images.
type endpoint struct {
	url      url.URL // without /v2
	isMirror bool
	security security
}

// security says whether the daemon's insecure-registries allow plain HTTP and unverified certificates for a host.
type security int

const (
	secure security = iota
	insecureByName
	insecureByAddress // only for as long as its name leads into the insecure ranges
)

// endpoints returns the servers for the domain of an image, in the order in which Docker tries them.
func (rs registries) endpoints(ctx context.Context, domain string) []endpoint {
	if domain != hubDomain {
		security := rs.securityOf(ctx, domain)
		all := []endpoint{{url: url.URL{Scheme: "https", Host: domain}, security: security}}
		if security != secure {
			all = append(all, endpoint{url: url.URL{Scheme: "http", Host: domain}, security: security})
		}
		return all
	}
	var all []endpoint
	if cfg := rs.info.RegistryConfig; cfg != nil {
		for _, mirror := range cfg.Mirrors {
			if u, err := url.Parse(mirror); err == nil { // the daemon has validated it
				u.Path = strings.TrimSuffix(strings.TrimSuffix(u.Path, "/"), "/v2")
				all = append(all, endpoint{url: *u, isMirror: true, security: rs.securityOf(ctx, u.Host)})
			}
		}
	}
	return append(all, endpoint{url: url.URL{Scheme: "https", Host: hubRegistry}})
}

func (rs registries) securityOf(ctx context.Context, host string) security {
	cfg := rs.info.RegistryConfig
	if cfg == nil {
		return secure
	}
	if index := cfg.IndexConfigs[host]; index != nil {
		if index.Secure {
			return secure
		}
		return insecureByName
	}
	if rs.insecureRanges().HasHost(ctx, (&url.URL{Host: host}).Hostname()) {
		return insecureByAddress
	}
	return secure
}

func (rs registries) insecureRanges() (ranges registryhttp.InsecureRanges) {
	for _, network := range rs.info.RegistryConfig.InsecureRegistryCIDRs {
		if prefix, err := netip.ParsePrefix(network.String()); err == nil { // the daemon has validated it
			ranges = append(ranges, prefix)
		}
	}
	return ranges
}

// transport returns a transport with the daemon's proxy and its certificates for an endpoint, and a function that
// closes its connections.
func (rs registries) transport(e endpoint) (_ http.RoundTripper, closeIdle func(), _ error) {
	t := &http.Transport{
		Proxy: rs.proxy, DialContext: (&net.Dialer{Timeout: dialTimeout}).DialContext, TLSClientConfig: &tls.Config{},
	}
	switch e.security {
	case insecureByName:
		t.TLSClientConfig.InsecureSkipVerify = true
		return t, t.CloseIdleConnections, nil
	case insecureByAddress:
		return rs.insecureRanges().Transport(e.url.Hostname(), t), t.CloseIdleConnections, nil
	}
	if err := loadCertificates(t.TLSClientConfig, filepath.Join(rs.certsDir, e.url.Host)); err != nil {
		return nil, nil, fmt.Errorf("cannot read Docker's certificates: %w", err)
	}
	return t, t.CloseIdleConnections, nil
}

// proxy returns the daemon's proxy for a request. The daemon masks a proxy's password, so such a proxy has to be in
// the agent's environment as well.
func (rs registries) proxy(r *http.Request) (*url.URL, error) {
	cfg := httpproxy.Config{HTTPProxy: rs.info.HTTPProxy, HTTPSProxy: rs.info.HTTPSProxy, NoProxy: rs.info.NoProxy}
	proxy, err := cfg.ProxyFunc()(r.URL)
	if proxy == nil || proxy.User == nil {
		return proxy, err
	}
	if own, _ := httpproxy.FromEnvironment().ProxyFunc()(r.URL); own != nil {
		return own, nil
	}
	return nil, fmt.Errorf("the proxy %s needs a password: set HTTPS_PROXY for the agent too", proxy.Host)
}

// loadCertificates adds a registry's folder in certs.d: CAs in NAME.crt, client certificates in NAME.cert and NAME.key.
func loadCertificates(cfg *tls.Config, dir string) error {
	files, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	for _, f := range files {
		path := filepath.Join(dir, f.Name())
		switch filepath.Ext(path) {
		case ".crt":
			text, err := os.ReadFile(path)
			if err == nil && cfg.RootCAs == nil {
				cfg.RootCAs, err = x509.SystemCertPool()
			}
			if err != nil {
				return err
			}
			cfg.RootCAs.AppendCertsFromPEM(text)
		case ".cert":
			pair, err := tls.LoadX509KeyPair(path, strings.TrimSuffix(path, ".cert")+".key")
			if err != nil {
				return err
			}
			cfg.Certificates = append(cfg.Certificates, pair)
		}
	}
	return nil
}
