// Package ca is the cluster's certificate authority. It signs the certificates of engines, agents and
// operators, creates join tokens, and identifies the peers of connections. Every connection uses mutual
// TLS 1.3. A certificate has the role as its organization, the id as its common name, and an operator's
// level as its organizational unit.
//
// A CA is replaced without interruption: while two roots are trusted, all certificates are renewed. A
// bridge (the new root's key, signed by the old root) lets hosts that were away verify the new root.
package ca

import (
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"errors"
	"fmt"
	"math/big"
	"net"
	"time"
)

// Role is the role in a certificate.
type Role string

// Roles of certificates.
const (
	Engine   Role = "engine"
	Agent    Role = "agent"
	Operator Role = "operator"
)

const (
	caLife = 20 * 365 * 24 * time.Hour
	// Life is the lifetime of a node's certificate, which is renewed after 50 to 80 % of it.
	Life = 7 * 24 * time.Hour
	// OperatorLife is the lifetime of an operator's certificate.
	OperatorLife = 90 * 24 * time.Hour
	// Backdated is how long before its issue a certificate is valid, for clocks that are behind.
	Backdated = time.Hour

	// ServerName is the DNS name in every engine's certificate, so that engines may change their
	// addresses.
	ServerName = "engine.orch"
)

// Authority signs certificates.
type Authority struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

// New returns an authority with a new key (ECDSA P-256).
func New() (*Authority, error) {
	key, err := NewKey()
	if err != nil {
		return nil, err
	}
	id := make([]byte, 4)
	if _, err := rand.Read(id); err != nil {
		return nil, err
	}
	template := authority(pkix.Name{CommonName: "orch cluster CA " + hex.EncodeToString(id)})
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		return nil, err
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, err
	}
	return &Authority{cert: cert, key: key}, nil
}

// authority returns the template for the certificate of a root or a bridge.
func authority(name pkix.Name) *x509.Certificate {
	return &x509.Certificate{
		SerialNumber: serial(), Subject: name,
		// A CA is valid since 1970. It is kept for years, so a clock that is ahead now must not postdate it.
		NotBefore: time.Unix(0, 0), NotAfter: time.Now().Add(caLife),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
}

// Parse returns the authority with a certificate and a key, as Certificate and Key return them.
func Parse(certificate, key []byte) (*Authority, error) {
	cert, err := x509.ParseCertificate(certificate)
	if err != nil {
		return nil, fmt.Errorf("the certificate of the cluster's CA can't be read: %w", err)
	}
	k, err := ParseKey(key)
	if err != nil {
		return nil, fmt.Errorf("the key of the cluster's CA can't be read: %w", err)
	}
	if !k.PublicKey.Equal(cert.PublicKey) {
		return nil, errors.New("the key of the cluster's CA does not match its certificate")
	}
	return &Authority{cert: cert, key: k}, nil
}

// Certificate returns the authority's certificate, as DER.
func (a *Authority) Certificate() []byte { return a.cert.Raw }

// Key returns the authority's private key, as PKCS #8 DER.
func (a *Authority) Key() ([]byte, error) { return x509.MarshalPKCS8PrivateKey(a.key) }

// NewKey returns a new key for a node or an operator (ECDSA P-256).
func NewKey() (*ecdsa.PrivateKey, error) { return ecdsa.GenerateKey(elliptic.P256(), rand.Reader) }

// ParseKey parses a private key from PKCS #8 DER.
func ParseKey(der []byte) (*ecdsa.PrivateKey, error) {
	k, err := x509.ParsePKCS8PrivateKey(der)
	if err != nil {
		return nil, err
	}
	key, ok := k.(*ecdsa.PrivateKey)
	if !ok {
		return nil, fmt.Errorf("it is not an ECDSA key but %T", k)
	}
	return key, nil
}

func serial() *big.Int {
	n, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 120))
	if err != nil {
		panic(err) // without randomness, no certificate is safe
	}
	return n
}

// Subject is the holder of a certificate.
type Subject struct {
	Role  Role
	ID    string        // node id, or operator's name
	Level string        // operators: admin | deploy | view
	Life  time.Duration // 0: Life
}

// Sign returns a certificate (DER) for a public key.
func (a *Authority) Sign(s Subject, public crypto.PublicKey) ([]byte, error) {
	now := time.Now()
	s.Life = cmp.Or(s.Life, Life)
	template := &x509.Certificate{
		SerialNumber: serial(),
		Subject:      pkix.Name{CommonName: s.ID, Organization: []string{string(s.Role)}},
		NotBefore:    now.Add(-Backdated), NotAfter: now.Add(s.Life),
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	if s.Level != "" {
		template.Subject.OrganizationalUnit = []string{s.Level}
	}
	if s.Role == Engine {
		template.ExtKeyUsage = append(template.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
		template.DNSNames = []string{ServerName, "localhost"}
		template.IPAddresses = []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback}
	}
	return x509.CreateCertificate(rand.Reader, template, a.cert, public, a.key)
}

// Bridge returns a certificate (DER) for next's name and key, signed by a. With it, peers that only trust a
// can verify certificates that next has signed.
func (a *Authority) Bridge(next *Authority) ([]byte, error) {
	template := authority(next.cert.Subject)
	template.SubjectKeyId = next.cert.SubjectKeyId
	return x509.CreateCertificate(rand.Reader, template, a.cert, &next.key.PublicKey, a.key)
}

// Request returns a certificate request (PKCS #10, DER). It contains only the public key and the proof that
// the sender has the private key.
func Request(key *ecdsa.PrivateKey) ([]byte, error) {
	return x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, key)
}

// ParseRequest returns the public key of a certificate request and its KeyDigest, after checking the signature.
func ParseRequest(der []byte) (public crypto.PublicKey, digest string, err error) {
	r, err := x509.ParseCertificateRequest(der)
	if err != nil {
		return nil, "", fmt.Errorf("the certificate request can't be read: %w", err)
	}
	if err := r.CheckSignature(); err != nil {
		return nil, "", fmt.Errorf("the certificate request isn't signed by its key: %w", err)
	}
	if _, ok := r.PublicKey.(*ecdsa.PublicKey); !ok {
		return nil, "", fmt.Errorf("the certificate request has no ECDSA key but %T", r.PublicKey)
	}
	digest, err = KeyDigest(r.PublicKey)
	return r.PublicKey, digest, err
}

// KeyDigest returns the SHA-256 of a public key's DER (SubjectPublicKeyInfo), in hex.
func KeyDigest(public crypto.PublicKey) (string, error) {
	der, err := x509.MarshalPKIXPublicKey(public)
	if err != nil {
		return "", err
	}
	sum := sha256.Sum256(der)
	return hex.EncodeToString(sum[:]), nil
}

// Digest returns the SHA-256 of the DER of a CA's public key, in hex, which identifies the CA. It returns
// "" for an invalid certificate.
func Digest(certificate []byte) string {
	cert, err := x509.ParseCertificate(certificate)
	if err != nil {
		return ""
	}
	sum := sha256.Sum256(cert.RawSubjectPublicKeyInfo)
	return hex.EncodeToString(sum[:])
}

// Wallet returns a wallet with a new key, a certificate for it, and a as its root.
func (a *Authority) Wallet(s Subject) (*Wallet, error) {
	key, err := NewKey()
	if err != nil {
		return nil, err
	}
	cert, err := a.Sign(s, key.Public())
	if err != nil {
		return nil, err
	}
	return NewWallet(Credentials{Key: key, Certificate: cert, Roots: [][]byte{a.Certificate()}})
}

// Issuer returns the digest of the root that signed a certificate, or "" if none of roots did.
func Issuer(certificate []byte, roots [][]byte) string {
	cert, err := x509.ParseCertificate(certificate)
	if err != nil {
		return ""
	}
	for _, der := range roots {
		if root, err := x509.ParseCertificate(der); err == nil && cert.CheckSignatureFrom(root) == nil {
			return Digest(der)
		}
	}
	return ""
}
