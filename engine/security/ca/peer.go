package ca

import (
	"crypto/tls"
	"fmt"
)

// PeerServer returns the configuration of a port for other nodes. It accepts any certificate: the caller must
// check the connection with Peer.
func (w *Wallet) PeerServer() *tls.Config {
	c := w.Server()
	c.NextProtos = []string{ProtoHTTP}
	c.ClientAuth = tls.RequireAnyClientCert
	return c
}

// Peer returns the id of the node at the other end of a connection, or "" if it isn't a node of
// this cluster.
// Unlike Identify, it keeps accepting peers while no certificate can be renewed; see relayTime.
func (w *Wallet) Peer(s *tls.ConnectionState) string {
	if id := w.identifyAt(s, w.relayTime); id.Verified && id.Role != Operator {
		return id.ID
	}
	return ""
}

// PeerClient returns the configuration for connecting to a node. The node's certificate must have that id,
// whatever its address.
func (w *Wallet) PeerClient(node string) *tls.Config {
	c := w.Client(ProtoHTTP)
	c.VerifyConnection = func(s tls.ConnectionState) error {
		if is := w.Peer(&s); is != node {
			return fmt.Errorf("node %q was to answer, not %q", node, is)
		}
		return nil
	}
	return c
}
