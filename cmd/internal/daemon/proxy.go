package daemon

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"

	"orch/agent/dataplane/proxy"
	"orch/engine/api"
	"orch/engine/security/ca"
)

// admission returns the credentials with which the proxy process connects to
// other nodes.
func (d *Daemon) admission() *api.Admission {
	c := d.wallet.Credentials()
	a := &api.Admission{Certificate: c.Certificate, Roots: c.Roots, Bridges: c.Bridges}
	if c.Key != nil {
		key, err := x509.MarshalECPrivateKey(c.Key)
		if err != nil { // the wallet accepts only keys that can be marshalled
			d.log.Error("cannot send this host's key to the proxy process", "error", err)
		}
		a.Key = key
	}
	return a
}

// ProxyMain runs the proxy process, see agent/dataplane/proxy.
func ProxyMain(args []string) error {
	w, err := ca.NewWallet(ca.Credentials{})
	if err != nil {
		panic(err) // empty credentials are valid
	}
	return proxy.Main(wallet{w}, args)
}

// wallet is the proxy process's.
type wallet struct{ *ca.Wallet }

// Admit implements proxy.Wallet.
func (w wallet) Admit(a *api.Admission) error {
	c := ca.Credentials{Certificate: a.Certificate, Roots: a.Roots, Bridges: a.Bridges}
	if len(a.Key) > 0 {
		var err error
		if c.Key, err = x509.ParseECPrivateKey(a.Key); err != nil {
			return fmt.Errorf("cannot parse the key: %w", err)
		}
	}
	return w.Set(c)
}

// Server, Client and Node implement proxy.Wallet.
func (w wallet) Server() *tls.Config                { return w.PeerServer() }
func (w wallet) Client(node string) *tls.Config     { return w.PeerClient(node) }
func (w wallet) Node(s *tls.ConnectionState) string { return w.Peer(s) }
