package issuer

import (
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
	"time"

	"orch/engine/certs"
	"orch/engine/security/ca"
)

// The cluster's own CA for host names. It isn't the nodes' CA: clients that trust it for a name must not thereby
// trust it for anything else, and a node's certificate must not identify a web site.

const rootLife = 20 * 365 * 24 * time.Hour

// newRoot returns the certificate (DER) of a new CA for host names.
func newRoot(key *ecdsa.PrivateKey, cluster string, now time.Time) ([]byte, error) {
	serial, err := newSerial()
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		SerialNumber: serial, Subject: pkix.Name{CommonName: "orch host names of " + cluster},
		// The root is valid since 1970. It is kept for years, so a clock that is ahead now must not postdate it.
		NotBefore: time.Unix(0, 0), NotAfter: now.Add(rootLife),
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign,
	}
	return x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
}

// signLeaf returns the certificate (DER) of a host name.
func signLeaf(
	root []byte, signer *ecdsa.PrivateKey, name string, public *ecdsa.PublicKey, now time.Time,
) ([]byte, error) {
	parent, err := x509.ParseCertificate(root)
	if err != nil {
		return nil, err
	}
	serial, err := newSerial()
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		SerialNumber: serial, DNSNames: []string{name},
		NotBefore: now.Add(-ca.Backdated), NotAfter: now.Add(certs.InternalLife),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	return x509.CreateCertificate(rand.Reader, template, parent, public, signer)
}

// newSerial returns a random serial number of 120 bits.
func newSerial() (*big.Int, error) {
	return rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 120))
}
