package ca

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"time"
)

// Protocols that share the TLS port, selected by ALPN.
const (
	ProtoHTTP = "h2"
	ProtoRaft = "orch-raft"
)

// Server returns the configuration of an engine's port. It accepts clients with any certificate, or none: the
// caller must check the connection with Identify.
func (w *Wallet) Server() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, ClientAuth: tls.RequestClientCert, SessionTicketsDisabled: true,
		NextProtos:         []string{ProtoHTTP, ProtoRaft},
		GetConfigForClient: make(handshakes, maxHandshakes).admit, // limits the concurrent handshakes of this port
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			w.mu.RLock()
			defer w.mu.RUnlock()
			return w.pair, nil
		},
	}
}

// Client returns the configuration for connecting to any engine of the cluster with one of the protocols,
// whatever its address.
func (w *Wallet) Client(proto string) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, ServerName: ServerName, NextProtos: []string{proto},
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			w.mu.RLock()
			defer w.mu.RUnlock()
			own := *w.pair // servers ignore the rest of the chain, but keep it in memory for each connection
			own.Certificate = own.Certificate[:min(1, len(own.Certificate))]
			return &own, nil
		},
		InsecureSkipVerify: true, // VerifyConnection does it, with the current roots
		VerifyConnection: func(s tls.ConnectionState) error {
			w.mu.RLock()
			defer w.mu.RUnlock()
			return w.verifyServer(s.PeerCertificates)
		},
	}
}

// verifyServer returns an error unless a chain is an engine's. w.mu is held.
func (w *Wallet) verifyServer(chain []*x509.Certificate) error {
	if len(chain) == 0 {
		return errors.New("the engine has no certificate")
	}
	_, err := undated(chain[0]).Verify(x509.VerifyOptions{
		Roots: w.roots, Intermediates: intermediates(chain), DNSName: ServerName,
		KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	})
	if errors.As(err, new(x509.UnknownAuthorityError)) {
		return errors.New("its certificate is of another cluster")
	}
	if err != nil {
		return err
	}
	return w.checkDates(chain[0], w.now())
}

func intermediates(chain []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, c := range chain[1:] {
		pool.AddCert(undated(c))
	}
	return pool
}

// JoinClient returns the configuration for connecting, without credentials, to an engine of the cluster whose
// CA has the digest.
func JoinClient(digest string) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, ServerName: ServerName, NextProtos: []string{ProtoHTTP},
		InsecureSkipVerify: true, // VerifyConnection does it, with the pinned root
		VerifyConnection: func(s tls.ConnectionState) error {
			roots := x509.NewCertPool()
			// An engine sends its roots along with its certificate. Only the one that the join token names is trusted.
			for _, c := range s.PeerCertificates {
				if c.IsCA && Digest(c.Raw) == digest {
					roots.AddCert(undated(c))
				}
			}
			return (&Wallet{roots: roots}).verifyServer(s.PeerCertificates)
		},
	}
}

// Identity is the peer of a connection.
type Identity struct {
	Role   Role   // of the certificate
	ID     string // node id, or operator's name
	Level  string // operators: admin | deploy | view
	Key    string // digest of the public key, whose private key the peer has
	Issued time.Time
	// Verified reports whether the certificate is signed by a trusted CA, and its dates are accepted (see dates.go).
	// Otherwise it proves only the possession of the key.
	Verified bool
	// Local reports whether the peer uses the socket of this host's daemon.
	Local bool
	// Address is the IP address that its request came from, if it isn't local.
	Address string
}

// Identify returns the peer of a connection, or the zero Identity if it has no certificate.
func (w *Wallet) Identify(s *tls.ConnectionState) Identity { return w.identifyAt(s, w.now) }

// identifyAt is Identify with a given clock, which it calls while w.mu is held.
func (w *Wallet) identifyAt(s *tls.ConnectionState, now func() time.Time) Identity {
	if s == nil || len(s.PeerCertificates) == 0 {
		return Identity{}
	}
	leaf := s.PeerCertificates[0]
	// A certificate is valid from before its issue, for clocks that are behind. Adding Backdated undoes that.
	id := Identity{Role: roleOf(leaf), ID: leaf.Subject.CommonName, Issued: leaf.NotBefore.Add(Backdated)}
	if len(leaf.Subject.OrganizationalUnit) == 1 {
		id.Level = leaf.Subject.OrganizationalUnit[0]
	}
	id.Key, _ = KeyDigest(leaf.PublicKey) // empty for an unsupported type of key
	w.mu.RLock()
	roots := w.roots
	isCurrent := w.checkDates(leaf, now()) == nil
	w.mu.RUnlock()
	// checkDates has judged the dates, so x509 doesn't. Clients send no bridges: their certificates have to be signed
	// by one of the roots directly.
	_, err := undated(leaf).Verify(x509.VerifyOptions{
		Roots: roots, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	})
	id.Verified = err == nil && isCurrent
	return id
}
