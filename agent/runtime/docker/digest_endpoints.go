package docker

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/docker/docker/api/types/system"
	"golang.org/x/net/http/httpproxy"

	"orch/internal/dockerlogin"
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
		dir = filepath.Join(dockerlogin.HomeDir(), ".config", "docker", "certs.d")
	}
	return registries{info, dir}
}

// endpoint is a server that has a registry's images.
type endpoint struct {
	url      url.URL // without /v2
	isMirror bool
	insecure bool // its certificate is not verified
}

// endpoints returns the servers for the domain of an image, in the order in which Docker tries them.
func (rs registries) endpoints(ctx context.Context, domain string) []endpoint {
	if domain != hubDomain {
		all := []endpoint{{url: url.URL{Scheme: "https", Host: domain}, insecure: rs.isInsecure(ctx, domain)}}
		if all[0].insecure {
			all = append(all, endpoint{url: url.URL{Scheme: "http", Host: domain}, insecure: true})
		}
		return all
	}
	var all []endpoint
	if cfg := rs.info.RegistryConfig; cfg != nil {
		for _, mirror := range cfg.Mirrors {
			if u, err := url.Parse(mirror); err == nil { // the daemon has validated it
				u.Path = strings.TrimSuffix(strings.TrimSuffix(u.Path, "/"), "/v2")
				all = append(all, endpoint{url: *u, isMirror: true, insecure: rs.isInsecure(ctx, u.Host)})
			}
		}
	}
	return append(all, endpoint{url: url.URL{Scheme: "https", Host: hubRegistry}})
}

// isInsecure reports whether the daemon's insecure-registries include host, by name or by address.
func (rs registries) isInsecure(ctx context.Context, host string) bool {
	cfg := rs.info.RegistryConfig
	if cfg == nil {
		return false
	}
	if index := cfg.IndexConfigs[host]; index != nil {
		return !index.Secure
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	addresses, _ := net.DefaultResolver.LookupIP(ctx, "ip", (&url.URL{Host: host}).Hostname()) // none: it is secure
	for _, network := range cfg.InsecureRegistryCIDRs {
		if slices.ContainsFunc(addresses, (*net.IPNet)(network).Contains) {
			return true
		}
	}
	return false
}

// transport returns a transport with the daemon's proxy and its certificates for an endpoint.
func (rs registries) transport(e endpoint) (*http.Transport, error) {
	t := &http.Transport{
		Proxy: rs.proxy, DialContext: (&net.Dialer{Timeout: dialTimeout}).DialContext,
		TLSClientConfig: &tls.Config{InsecureSkipVerify: e.insecure},
	}
	if e.insecure {
		return t, nil
	}
	if err := loadCertificates(t.TLSClientConfig, filepath.Join(rs.certsDir, e.url.Host)); err != nil {
		return nil, fmt.Errorf("cannot read Docker's certificates: %w", err)
	}
	return t, nil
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
